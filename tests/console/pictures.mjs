// Takes the pictures for docs/console.md, with the examples running on three nodes.
//   QUEEN_PICTURES_DIR      where they are written; default: docs/
//   QUEEN_PICTURES_MINUTES  how much history the charts get; default: 10
import { join } from "node:path";
import { startCluster } from "./broker.mjs";
import { launchBrowser, waitForText, withPage } from "./browser.mjs";
import { startProducers, startWorkers } from "./examples.mjs";
import { eventually, sleep } from "./wait.mjs";

const directory = process.env.QUEEN_PICTURES_DIR ?? join(process.env.QUEEN_SOURCE_DIR, "docs");
const minutes = Number(process.env.QUEEN_PICTURES_MINUTES ?? 10);

const nodes = await startCluster();
const stopSumStage = startWorkers(nodes, "pipeline:2");
const cleanups = [stopSumStage, startWorkers(nodes, "pipeline:0,1,3", "fan_in", "payments", "saga")];
try {
  await eventually(async () => {
    if ((await nodes[0].get("api/v1/consumer-groups")).length < 9)
      throw new Error("the workers have not started");
  });
  cleanups.push(startProducers(nodes, { "texts.raw": 48, jobs: 2, payments: 9, "order.events": 1 }));
  console.log(`running the examples at ${nodes[0].url} for ${minutes} minutes`);
  await sleep(minutes * 30_000);
  // Payments without their required fields become dead letters.
  await nodes[0].push("payments", "customer-1", { cents: 100 }, { cents: 250 }, { cents: 990 });
  await sleep(minutes * 30_000);

  await stopSumStage("SIGTERM");
  const browser = await launchBrowser({ asUsersDo: true });
  cleanups.push(() => browser.close());
  for (const [name, hash, text, options] of [
    ["pipeline", "#/pipeline", "Bottleneck: stalled", { width: 1600, height: 752 }],
    ["overview", "#/", "Most delayed", { width: 1440, height: 920, colorScheme: "dark" }],
    ["queue", "#/queue?name=texts.counted", "Time in queue", { width: 1440, height: 800 }],
  ]) {
    const capture = async page => {
      await waitForText(page, text);
      await page.waitForLoadState("networkidle");
      await page.screenshot({ path: join(directory, `console-${name}.png`) });
    };
    await withPage(browser, nodes[0].url + hash, capture, options);
  }
} finally {
  await Promise.allSettled(cleanups.map(cleanup => cleanup()));
  await Promise.all(nodes.map(node => node.stop()));
}
