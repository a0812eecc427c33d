// Every page and dialog, in light on a desktop and in dark on a phone: no axe-core finding, no
// clipped label, no logged error and no request to another host.
import assert from "node:assert/strict";
import { test } from "node:test";
import { accessibilityFindings, click, layoutFindings, navigate, withPage } from "./browser.mjs";
import { startMockBroker } from "./mock-broker.mjs";
import { startSuite } from "./suite.mjs";

/** Each page's URL, and a text that appears once it has loaded. */
const pages = {
  overview: ["", "billing is stalled"],
  pipeline: ["pipeline", "Bottleneck: slow"],
  alerts: ["alerts", "leads Raft group 0"],
  queues: ["queues", "stock.changes"],
  queue: ["queue?name=orders", "Time in queue"],
  partitions: ["queue?name=orders&tab=partitions", "customer-101"],
  queueMessages: ["queue?name=orders&tab=messages", "**** 1000"],
  options: ["queue?name=orders&tab=options", "leaseTime"],
  jobQueue: ["queue?name=mail.welcome&tab=options", "of 32 MiB"],
  partition: ["partition?queue=orders&name=customer-42", "timeout calling the bank"],
  groups: ["groups", "default group"],
  group: ["group?name=billing&queue=orders", "customer-101"],
  flow: ["group?name=shipping&queue=orders", "globex"],
  workers: ["workers", "billing-7f9c"],
  deadLetters: ["dead", "timeout after <n> ms"],
  deadLetterList: ["letters?queue=payments&group=billing", "order 703"],
  messages: ["messages", "**** 1000"],
  message: ["message?queue=orders&partition=customer-42&in=17&id=order-981", "order.paid"],
  timers: ["timers", "order-981/late"],
  keys: ["keys", "flags"],
  namespace: ["keys?ns=orders", "daily-total"],
  folder: ["keys?ns=orders&prefix=feature%2F", "checkout"],
  locks: ["keys?ns=queen-locks", "worker-7"],
  cluster: ["cluster", "lags by 4,100"],
  leader: ["cluster?sort=-node", "lags by 4,100"],
  actors: ["actors", "orders/customer-101"],
  notFound: ["nowhere", "There is no page"],
};
const pagesWithDialogs =
  "queue partition group flow workers deadLetters deadLetterList message timers folder locks cluster leader actors overview".split(
    " ",
  );
const screens = {
  desktop: { colorScheme: "light", width: 1360 },
  phone: { colorScheme: "dark", width: 360 },
};

const { browser, broker } = await startSuite(startMockBroker());

async function show(page, name) {
  const [hash, text] = pages[name];
  await navigate(page, `#/${hash}`);
  await page.locator("main").getByText(text).first().waitFor({ state: "attached" });
  await page.locator(".loading").first().waitFor({ state: "detached" });
}

const findingsOf = async (page, name) =>
  [...(await layoutFindings(page)), ...(await accessibilityFindings(page))].map(
    finding => `${name}: ${finding}`,
  );

for (const [screen, options] of Object.entries(screens)) {
  test(`every page is accessible and unclipped on a ${screen}`, () =>
    withPage(
      browser,
      broker.url,
      async page => {
        const findings = [];
        for (const name of Object.keys(pages)) {
          await show(page, name);
          findings.push(...(await findingsOf(page, name)));
        }
        await show(page, "queues");
        await page.getByRole("combobox", { name: "Search" }).fill("mail");
        await page.getByRole("option", { name: /Search the last day/ }).waitFor();
        findings.push(...(await findingsOf(page, "search")));
        assert.deepEqual(findings, []);
      },
      options,
    ));

  test(`every dialog is accessible and unclipped on a ${screen}`, () =>
    withPage(
      browser,
      broker.url,
      async page => {
        const dialog = page.getByRole("dialog");
        const findings = [];
        const checked = new Set();
        const checkAndClose = async name => {
          checked.add(name);
          await dialog.waitFor();
          await dialog.getByText("Loading the preview").waitFor({ state: "detached" });
          findings.push(...(await findingsOf(page, name)));
          await page.keyboard.press("Escape");
          await dialog.waitFor({ state: "detached" });
        };
        const openMenu = async () => {
          await page.evaluate(() => document.querySelector("main .table")?.focus());
          await page.keyboard.press(".");
          await dialog.waitFor();
          return dialog.locator(".menu button").filter({ hasText: "…" });
        };

        await show(page, "alerts");
        await page.keyboard.press("?");
        await checkAndClose("help");
        await click(page, "Acknowledge…");
        await checkAndClose("acknowledge");
        for (const name of pagesWithDialogs) {
          await show(page, name);
          for (const table of await page.locator("main .table:not(:has(.row-link))").all()) {
            await table.press("Enter");
            await checkAndClose(`${name}, ${await table.getAttribute("aria-label")}`);
          }
          const labels = await (await openMenu()).allTextContents();
          await checkAndClose(`${name}, actions`);
          // Labels that differ only in the group's name open the same dialog.
          for (const label of labels.map(text => text.replace(/ \(.*|…/, ""))) {
            if (checked.has(label)) continue;
            await (await openMenu()).filter({ hasText: label }).first().click();
            await checkAndClose(label);
          }
        }
        assert.deepEqual(findings, []);
        assert.ok(checked.size > 45, [...checked].join("; "));
      },
      options,
    ));
}

test("no label is clipped at the widths in between", () =>
  withPage(browser, broker.url, async page => {
    const findings = [];
    for (const width of [620, 910, 1250]) {
      await page.setViewportSize({ width, height: 600 });
      for (const name of ["overview", "queues", "queue", "flow", "workers", "deadLetters", "cluster"]) {
        await show(page, name);
        findings.push(...(await layoutFindings(page)).map(finding => `${name} at ${width}: ${finding}`));
      }
    }
    assert.deepEqual(findings, []);
  }));

test("on a phone the menu leads to every page", () =>
  withPage(
    browser,
    broker.url,
    async page => {
      const navigation = page.getByRole("navigation", { name: "Pages" });
      await click(page, "Menu");
      assert.deepEqual(await findingsOf(page, "menu"), []);
      await navigation.getByRole("link", { name: "Actors" }).click();
      await page.getByRole("heading", { name: "Actors" }).waitFor();
      assert.equal(await navigation.isVisible(), false);
    },
    screens.phone,
  ));
