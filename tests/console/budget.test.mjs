// What the console may cost: bytes, elements, memory and requests. measure.mjs reports times.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { waitForText, withPage } from "./browser.mjs";
import { manyQueues } from "./fixtures.mjs";
import { startMockBroker } from "./mock-broker.mjs";
import { startSuite } from "./suite.mjs";

const { browser, broker } = await startSuite(
  startMockBroker({ "GET /api/v1/resources/queues": manyQueues() }),
);

test("the page is at most 200,000 bytes with gzip", () => {
  const bytes = gzipSync(readFileSync(process.env.QUEEN_CONSOLE_HTML), { level: 9 }).length;
  assert.ok(bytes <= 200_000, `${bytes} bytes`);
});

test("10,000 queues take at most 60 rows and 50 MB at any scroll position", () =>
  withPage(
    browser,
    `${broker.url}#/queues`,
    async page => {
      await waitForText(page, "10,000 queues");
      await page.locator(".table").focus();
      for (const key of ["Home", "PageDown", "End", "PageUp", "Home"]) {
        await page.keyboard.press(key);
        assert.ok((await page.locator("[role=row]").count()) <= 60);
      }
      const devtools = await page.context().newCDPSession(page);
      await devtools.send("HeapProfiler.collectGarbage");
      const { usedSize } = await devtools.send("Runtime.getHeapUsage");
      assert.ok(usedSize <= 50e6, `${usedSize} bytes`);
    },
    { height: 1400 },
  ));

test("a page requests each of its lists once when it loads", () =>
  withPage(browser, `${broker.url}health`, async page => {
    // On a busy machine, loading can take longer than a polling interval.
    await page.addInitScript(() => {
      const original = globalThis.setTimeout;
      globalThis.setTimeout = (callback, delayMs) => (delayMs >= 1000 ? 0 : original(callback, delayMs));
    });
    broker.requests.length = 0;
    await page.goto(`${broker.url}#/queues`);
    await waitForText(page, "10,000 queues");
    await page.waitForLoadState("networkidle");
    const routes = broker.requests.map(({ method, path }) => `${method} ${path}`);
    assert.deepEqual([...new Set(routes)], routes);
  }));
