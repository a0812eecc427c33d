// Names, payloads and errors from clients stay text: on every page of a real broker, and in the
// commands that the console copies.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { startBroker } from "./broker.mjs";
import {
  accessibilityFindings,
  click,
  launchBrowser,
  navigate,
  pressKeys,
  tableRow,
  waitForText,
  withPage,
} from "./browser.mjs";

const markup = `<img src=x onerror=injected=1><script>injected=1</script>`;
/** Names that a browser, a shell, a URL, a terminal or a reader could misinterpret. */
const names = [
  `${markup}"'&amp;`,
  "$(touch injected)`touch injected`;touch injected;'",
  "a/../b?c=d#e%2F&f=%00",
  "\u202egnp.exe\u2066",
  " spaces  and\ttabs ",
  "{{7*7}}${7*7}",
  "x".repeat(200),
];

let browser, broker;
before(async () => {
  broker = await startBroker();
  browser = await launchBrowser();
  for (const name of names) {
    await broker.post("api/v1/configure", { queue: name, options: { retryLimit: 0 } });
    const item = { queue: name, partition: name, payload: { [name]: markup }, headers: { note: markup } };
    await broker.post("api/v1/push", {
      items: [1, 2].map(index => ({ ...item, transactionId: name.slice(0, 100) + index })),
    });
    const [message] = await broker.pop(name, name);
    await broker.ack(name, message, "dlq", `${name} ${markup}`);
    const encoded = encodeURIComponent(name);
    await broker.request("PUT", `api/v1/consumer-groups/${encoded}/queues/${encoded}/flow`, {
      keySeparator: "<b>\u202e",
      keys: { [name]: { weight: 2 } },
    });
    await broker.schedule(name, name, { note: markup });
    await broker.post("api/v1/kv", {
      operations: [{ op: "put", ns: "odd", key: name, value: { [name]: markup }, forever: true }],
    });
  }
});
after(() => Promise.all([browser?.close(), broker?.stop()]));

test("on every page", () =>
  withPage(browser, broker.url, async page => {
    const findings = [];
    const check = async (hash, loadedText) => {
      await navigate(page, hash);
      if (loadedText) await waitForText(page, loadedText);
      await page.locator("main .loading").first().waitFor({ state: "detached" });
      assert.equal(await page.evaluate(() => globalThis.injected), undefined, hash);
      assert.equal(await page.locator("img, main script").count(), 0, hash);
      assert.doesNotMatch(await page.locator("main").textContent(), /[\u202a-\u202e\u2066]/, hash);
      const problems = [
        ...(await page.locator(".load-error").allTextContents()),
        ...(await accessibilityFindings(page)),
      ];
      findings.push(...problems.map(problem => `${hash}: ${problem}`));
    };
    for (const hash of [
      "",
      "pipeline",
      "alerts",
      "queues",
      "groups",
      "workers",
      "dead",
      "messages",
      "timers",
      "keys?ns=odd",
      "actors",
    ])
      await check(`#/${hash}`);
    for (const name of names.map(encodeURIComponent)) {
      await check(`#/queue?name=${name}`, "Time in queue");
      await check(`#/partition?queue=${name}&name=${name}`, "1 pending");
      await check(`#/group?queue=${name}&name=${name}`, "Named keys");
      await check(`#/letters?queue=${name}`, "1 dead letter");
      await page.getByRole("row").nth(1).click();
      await waitForText(page.getByRole("dialog"), "Dead-lettered");
      await pressKeys(page, "Escape");
    }
    assert.deepEqual(findings, []);
  }));

test("a copied command does what it says to the broker, and nothing to the shell", () =>
  withPage(browser, broker.url, async page => {
    const directory = mkdtempSync(join(tmpdir(), "queen-shell-"));
    await page.evaluate(() => {
      navigator.clipboard.writeText = async text => void (globalThis.copied = text);
    });
    try {
      for (const name of names) {
        await navigate(page, "#/nowhere");
        await waitForText(page, "Page not found");
        await navigate(page, `#/queue?name=${encodeURIComponent(name)}`);
        for (const button of ["Actions", "Delete queue…", "Copy as curl"]) await click(page, button);
        await page.getByRole("button", { name: "Copied" }).waitFor();
        const command = await page.evaluate(() => globalThis.copied);
        assert.doesNotMatch(command, /[\u0000-\u001f\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u206f]/);
        const output = execFileSync("bash", ["-c", command], {
          cwd: directory,
          stdio: ["ignore", "pipe", "ignore"],
        });
        assert.deepEqual(JSON.parse(output), { deleted: true, existed: true, queue: name });
        await click(page, "Cancel");
      }
      assert.deepEqual(readdirSync(directory), []);
    } finally {
      rmSync(directory, { recursive: true });
    }
  }));

test("a payload of 20 MB is shown in parts, and the page stays responsive", async () => {
  const payload = { text: markup.repeat(20e6 / markup.length) };
  await broker.post("api/v1/push", { items: [{ queue: "large", transactionId: "whale", payload }] });
  await withPage(browser, `${broker.url}#/messages`, async page => {
    await tableRow(page, "whale").click();
    await page.getByRole("button", { name: "Show all 20 MB" }).waitFor();
    assert.ok((await page.locator(".json").textContent()).length <= 65_536);
    assert.equal(await page.evaluate(() => globalThis.injected), undefined);
    await pressKeys(page, "g", "q");
    await tableRow(page, "large").waitFor();
  });
});
