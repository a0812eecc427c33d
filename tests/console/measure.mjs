// measure.mjs [LOADS]: measures, in milliseconds, how long the console takes to paint and to list
// 10,000 queues, at full speed and with the CPU slowed down 4 times. Other load on the machine only
// adds time, so the fastest run and the thread's CPU time are reported beside the median.
import { launchBrowser, openPage } from "./browser.mjs";
import { manyQueues, manyQueuesCount } from "./fixtures.mjs";
import { startMockBroker } from "./mock-broker.mjs";

const loads = Number(process.argv[2] ?? 9);

/** The time from an interaction until its result is painted. */
const timeInteraction = (page, interaction) =>
  page.evaluate(async name => {
    const field = document.querySelector("[aria-label='Filter queues']"),
      headers = [...document.querySelectorAll("[role=columnheader] button")];
    const interactions = {
      sort: () => headers.find(h => h.textContent.startsWith("Dead letters")).click(),
      "sort by name": () => headers.find(h => h.textContent.startsWith("Queue")).click(),
      filter: () => {
        field.value = "42";
        field.dispatchEvent(new Event("input", { bubbles: true }));
      },
    };
    const start = performance.now();
    interactions[name]();
    // A frame is painted before a task that its callback posts.
    await new Promise(done =>
      requestAnimationFrame(() => {
        const after = new MessageChannel();
        after.port1.onmessage = done;
        after.port2.postMessage(0);
      }),
    );
    return performance.now() - start;
  }, interaction);

/** An empty page, and a function that returns its thread's CPU time. */
async function openBlankPage(browser, slowdown) {
  const { page, close } = await openPage(browser, "about:blank"),
    devtools = await page.context().newCDPSession(page);
  await devtools.send("Performance.enable");
  await devtools.send("Emulation.setCPUThrottlingRate", { rate: slowdown });
  const cpuTime = async () =>
    (await devtools.send("Performance.getMetrics")).metrics.find(m => m.name === "ThreadTime").value * 1000;
  return { page, close, cpuTime };
}

/** The CPU time of the frame alone, without a list. */
async function frameCpuTime(browser, broker) {
  const { page, close, cpuTime } = await openBlankPage(browser, 1);
  await page.goto(`${broker.url}#/nowhere`);
  await page.getByText("There is no page").waitFor();
  const spent = await cpuTime();
  await close();
  return spent;
}

async function measureLoad(browser, broker, slowdown) {
  const { page, close, cpuTime } = await openBlankPage(browser, slowdown);
  await page.addInitScript(() => {
    // Logs the time at which the first row is painted.
    const observer = new MutationObserver(() => {
      if (!document.querySelector(".rows [role=row]")) return;
      observer.disconnect();
      requestAnimationFrame(() => setTimeout(() => console.log("listed", performance.now())));
    });
    observer.observe(document, { childList: true, subtree: true });
  });
  // The page reports the time itself, because polling it would slow it down.
  const logged = page.waitForEvent("console", { predicate: m => m.text().startsWith("listed") });
  await page.goto(`${broker.url}#/queues`);
  const listed = Number((await logged).text().split(" ")[1]),
    spent = await cpuTime(),
    painted = await page.evaluate(() => performance.getEntriesByName("first-contentful-paint")[0].startTime);
  const times = {
    "first paint": [painted, await frameCpuTime(browser, broker)],
    "10,000 queues on screen": [listed, spent],
  };
  await page.waitForLoadState("networkidle");
  for (const interaction of ["sort", "sort by name", "filter"]) {
    const before = await cpuTime();
    times[interaction] = [await timeInteraction(page, interaction), (await cpuTime()) - before];
  }
  const rows = await page.locator("[role=row]").count();
  if (rows < 10) throw new Error(`the table has ${rows} rows`);
  await close();
  return times;
}

const broker = await startMockBroker({ "GET /api/v1/resources/queues": manyQueues() }),
  browser = await launchBrowser({ asUsersDo: true });
const sorted = values => values.map(Math.round).sort((a, b) => a - b);
const report = {};
for (const slowdown of [1, 4]) {
  const runs = [];
  for (let i = 0; i < loads; ++i) runs.push(await measureLoad(browser, broker, slowdown));
  for (const name of Object.keys(runs[0])) {
    const times = sorted(runs.map(run => run[name][0])),
      speed = slowdown === 1 ? "" : `, ${slowdown} times slower`,
      row = (report[name] ??= {});
    row[`median${speed}`] = times[Math.floor(loads / 2)];
    row[`fastest${speed}`] = times[0];
    if (slowdown === 1) row["processor"] = sorted(runs.map(run => run[name][1]))[Math.floor(loads / 2)];
  }
}
console.log(`Chromium ${browser.version()}, ${manyQueuesCount} queues, ${loads} loads, milliseconds`);
console.table(report);
await browser.close();
await broker.stop();
