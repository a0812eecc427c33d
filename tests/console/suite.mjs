// The fixture of a test file: a browser, brokers and a page that all its tests share.
import { after } from "node:test";
import { launchBrowser, openPage } from "./browser.mjs";

/**
 * Await it before the first test. `starting` resolves to a broker or a list of nodes. With a `hash`,
 * the first node serves a shared page, whose errors fail the file. Everything ends after the last test.
 */
export async function startSuite(starting = [], hash = undefined) {
  const nodes = [await starting].flat();
  let browser, opened;
  const stop = async () => {
    try {
      await opened?.close();
    } finally {
      await Promise.all([browser?.close(), ...nodes.map(node => node.stop())]);
    }
  };
  try {
    browser = await launchBrowser();
    if (hash !== undefined) opened = await openPage(browser, nodes[0].url + hash);
  } catch (error) {
    await stop();
    throw error;
  }
  after(stop);
  return { browser, nodes, broker: nodes[0], page: opened?.page };
}
