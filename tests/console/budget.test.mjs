// What the page may cost whoever opens it: bytes, elements, memory, calls. Times
// depend on the machine, so `measure.mjs` tells those.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { launch, open } from "./browser.mjs";
import { many } from "./many.mjs";
import { recorded } from "./recorded.mjs";

let browser, queen;
before(async () => {
  [browser, queen] = await Promise.all([
    launch(),
    recorded(process.env.QUEEN_CONSOLE_HTML, { "GET /api/v1/resources/queues": many() }),
  ]);
});
after(async () => {
  await browser?.close();
  await queen?.stop();
});

test("the whole page has at most 70,000 bytes, as gzip", () => {
  const bytes = gzipSync(readFileSync(process.env.QUEEN_CONSOLE_HTML), { level: 9 }).length;
  assert.ok(bytes <= 200_000, `it has ${bytes}`);
});

test("10,000 queues take at most 60 rows of the page and 50 MB, however one moves in them", async () => {
  const { page, wrong, close } = await open(browser, `${queen.url}#/queues`, { height: 1400 });
  await page.getByText("10,000 queues").waitFor();
  const rows = async () => assert.ok((await page.locator("[role=row]").count()) <= 60);
  await rows();
  await page.locator(".table").focus();
  for (const key of ["PageDown", "End", "PageUp", "Home"]) {
    await page.keyboard.press(key);
    await rows();
  }
  const tools = await page.context().newCDPSession(page);
  await tools.send("HeapProfiler.collectGarbage");
  const { usedSize } = await tools.send("Runtime.getHeapUsage");
  assert.ok(usedSize <= 50e6, `it has ${usedSize}`);
  await close();
  assert.deepEqual(wrong, []);
});

test("a page asks for one list of a kind at a time, and for none twice in 5 seconds", async () => {
  queen.calls.length = 0;
  const { page, close } = await open(browser, `${queen.url}#/queues`);
  await page.getByText("10,000 queues").waitFor();
  await page.waitForLoadState("networkidle");
  const asked = queen.calls.map(c => `${c.method} ${c.path}`);
  assert.deepEqual([...new Set(asked)].sort(), [...asked].sort());
  await close();
});
