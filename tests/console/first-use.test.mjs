// A new user on an empty broker does everything from the console, starting with signing in.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHmac } from "node:crypto";
import { join } from "node:path";
import { test } from "node:test";
import { startBroker } from "./broker.mjs";
import {
  accessibilityFindings,
  click,
  confirmAction,
  navigate,
  pressKeys,
  statValue,
  tableRow,
  waitForText,
  withPage,
} from "./browser.mjs";
import { startSuite } from "./suite.mjs";

const { browser, broker, page } = await startSuite(startBroker(), "");

const dialog = () => page.getByRole("dialog");
const fill = (label, value) => dialog().getByLabel(label, { exact: true }).fill(value);
const waitForStat = (label, value) =>
  statValue(page, label).getByText(String(value), { exact: true }).waitFor();
const openNavigationEntry = name =>
  page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name }).click();

test("every empty page is accessible and shows the next step", async () => {
  for (const hash of ["pipeline", "queues", "groups", "workers", "messages", "timers", "keys", ""]) {
    await navigate(page, `#/${hash}`);
    await page.locator(".code-sample").waitFor();
    assert.deepEqual(await accessibilityFindings(page), [], hash);
  }
});

test("a user creates a queue, pushes and consumes a message, and replays a dead letter", async () => {
  await click(page, "Create queue…");
  await fill("Name", "orders");
  await fill("Lease time in seconds", "soon");
  await waitForText(dialog(), "Enter an integer");
  await fill("Lease time in seconds", "45");
  await click(dialog(), "Create queue");
  await dialog().getByRole("link", { name: "Open queue" }).click();
  assert.equal((await broker.get("api/v1/resources/queues/orders")).options.leaseTime, 45);

  await click(page, "Push message…");
  await fill("Payload (JSON)", '{"total": 12.50,}');
  await waitForText(dialog(), "Invalid JSON");
  assert.equal(await dialog().getByRole("button", { name: "Push message" }).isDisabled(), true);
  await fill("Payload (JSON)", '{"total": 12.50}');
  await fill("Partition", "customer-1");
  await fill("Headers", "type: order.paid");
  await confirmAction(page, {
    confirm: "Push message",
    outcome: "Pushed to orders / customer-1 at offset 0.",
  });
  await waitForStat("Pending", 1);
  assert.deepEqual((await broker.get("api/v1/messages?queue=orders")).messages[0].headers, {
    type: "order.paid",
  });

  await click(page, "Consume message…");
  await confirmAction(page, {
    preview: ["1 ready message"],
    confirm: "Consume message",
    outcome: /"total": 12\.50/,
  });
  await waitForStat("Pending", 0);

  await click(page, "Push message…");
  await confirmAction(page, { confirm: "Push message", outcome: "Pushed to orders / Default" });
  await click(page, "Consume message…");
  await dialog().getByLabel("Result").selectOption("dlq");
  await confirmAction(page, { confirm: "Consume message", outcome: "Dead-lettered the message" });
  await waitForStat("Dead letters", 1);

  await openNavigationEntry("Dead letters");
  await click(page, "Replay…");
  await confirmAction(page, { confirm: "Replay 1 message", outcome: "Replayed 1 message to orders." });
  await waitForText(page, "No dead letters");
  assert.equal((await broker.get("api/v1/resources/queues/orders")).messages.pending, 1);
});

test("a healthy queue gets no diagnosis, and a message shows its offset", async () => {
  await navigate(page, "#/queue?name=orders");
  await waitForText(page, "Ready for the next pop.");
  await waitForText(page, "Time in queue");
  assert.equal(await page.locator(".callout").count(), 0);
  await navigate(page, "#/queue?name=orders&tab=messages");
  await tableRow(page, "pending").click();
  await waitForText(page, "Message at offset 1,");
});

test("a purge skips the pending messages, or deletes everything and keeps the options", async () => {
  await navigate(page, "#/queue?name=orders");
  for (const [mode, preview, outcome, stored] of [
    ["skip", "default group skips 1 message.", "Skipped 1 message for default group.", 3],
    ["delete", "This deletes 3 messages", "The queue is empty.", 0],
  ]) {
    await click(page, "Actions");
    await click(page, "Purge queue…");
    await dialog().getByLabel("What to purge").selectOption(mode);
    await confirmAction(page, { preview: [preview], type: "orders", confirm: "Purge queue", outcome });
    const { messages, options } = await broker.get("api/v1/resources/queues/orders");
    assert.deepEqual([messages.pending, messages.total, options.leaseTime], [0, stored, 45]);
  }
});

test("the curl and Python samples of the empty pages work", async () => {
  const env = {
    ...process.env,
    PYTHONPATH: join(process.env.QUEEN_SOURCE_DIR, "net/sdk/python"),
    PYTHONDONTWRITEBYTECODE: "1",
  };
  const cases = [
    [
      "messages",
      "api/v1/messages?queue=hello",
      ({ messages }) => messages.length > 0,
      "api/v1/resources/queues/hello",
    ],
    ["timers", "api/v1/timers/reminders/order-7", ({ found }) => found, "api/v1/timers/reminders/order-7"],
    ["keys", "api/v1/kv/flags/checkout", ({ found }) => found, "api/v1/kv/flags/checkout"],
  ];
  for (const [hash, checkPath, exists, deletePath] of cases) {
    await navigate(page, `#/${hash}`);
    await page.getByRole("heading", { level: 1, name: new RegExp(hash, "i") }).waitFor();
    const samples = [];
    for (const [language, interpreter] of [
      ["curl", "bash"],
      ["Python", "python3"],
    ]) {
      await click(page, language);
      samples.push([interpreter, await page.locator(".code-sample pre").textContent()]);
    }
    for (const [interpreter, code] of samples) {
      execFileSync(interpreter, ["-c", code], { env, stdio: "pipe" });
      assert.ok(exists(await broker.get(checkPath)), code);
      await broker.request("DELETE", deletePath);
    }
  }
});

test("a user creates a key, which never overwrites another, and a recurring timer", async () => {
  await openNavigationEntry("Keys and locks");
  for (const [value, outcome] of [
    ['{"limit": 5}', "Created as version"],
    ["0", "the key already exists"],
  ]) {
    await click(page, "Create key…");
    await fill("Namespace", "limits");
    await fill("Key", "checkout");
    await fill("Value (JSON)", value);
    await fill("Time to live", "2h");
    await confirmAction(page, { confirm: "Create key", outcome });
  }
  const key = await broker.get("api/v1/kv/limits/checkout");
  assert.deepEqual(key.value, { limit: 5 });
  assert.ok(key.expiresAt);

  await openNavigationEntry("Timers");
  await click(page, "Create timer…");
  await fill("Queue", "reports");
  await fill("Timer key", "daily");
  await dialog().getByLabel("Schedule").selectOption("cron");
  await fill("Payload (JSON)", '"sales"');
  await confirmAction(page, {
    preview: ["every weekday at 9:00 UTC"],
    confirm: "Create timer",
    outcome: "Scheduled for",
  });
  await tableRow(page, "daily").waitFor();
  assert.equal(atob((await broker.get("api/v1/timers/reports/daily")).payload), '"sales"');
});

test("a broker with authentication shows the sign-in page, and the token stays out of the URL", async () => {
  const secret = "a test secret of at least thirty-two bytes";
  const encode = part => Buffer.from(JSON.stringify(part)).toString("base64url");
  const claims = `${encode({ alg: "HS256", typ: "JWT" })}.${encode({ sub: "anna", role: "admin", exp: Math.floor(Date.now() / 1000) + 3600 })}`;
  const token = `${claims}.${createHmac("sha256", secret).update(claims).digest("base64url")}`;
  const secured = await startBroker({ JWT_SECRET: secret });
  const signIn = async securedPage => {
    const input = securedPage.getByLabel("Access token");
    await input.fill(`${claims}.wrong`);
    await pressKeys(securedPage, "Escape", "Escape");
    await input.press("Enter");
    await securedPage.locator("[aria-invalid=true]").waitFor();
    assert.deepEqual(await accessibilityFindings(securedPage), []);
    await input.fill(token);
    await input.press("Enter");
    await waitForText(securedPage, "No queues yet");
    await waitForText(securedPage, "anna, admin");
    assert.match(securedPage.url(), /#\/queues\?q=orders$/);
    assert.equal(await input.count(), 0);
    await click(securedPage, "Sign out");
    await input.waitFor();
  };
  await withPage(browser, `${secured.url}#/queues?q=orders`, signIn).finally(secured.stop);
});
