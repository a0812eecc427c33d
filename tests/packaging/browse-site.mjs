// browse-site.mjs SITE: reads the manual from file:// in an offline Chromium.
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";

const site = `${pathToFileURL(process.argv[2])}/`;
const browser = await chromium.launch({
  executablePath: process.env.QUEEN_TEST_CHROMIUM ?? "/usr/bin/chromium-headless-shell",
  args: ["--disable-gpu", "--disable-background-networking", "--disable-component-update"],
});
try {
  const page = await browser.newPage({ offline: true, reducedMotion: "reduce" });
  const problems = [];
  page.setDefaultTimeout(120_000);
  page.on("pageerror", error => problems.push(error.message));
  page.on("request", request => request.url().startsWith(site) || problems.push(request.url()));

  await page.goto(`${site}docs/concepts.html`);
  await page.locator(".diagram svg").getByText("queue payments").waitFor();

  await page.goto(`${site}docs/quickstart.html`);
  await page.locator(".tabbed-labels").getByText("Python").first().click();
  await page.getByText("python3 billing.py").waitFor();

  const search = page.locator(".md-search__input");
  await search.focus();
  await page.waitForFunction("window.searchIndex !== undefined");
  await search.fill("avoid duplicates for you"); // In a page's introduction, with a stop word.
  await search.press("End");
  await page.locator('.md-search-result a[href*="idempotency.html"]').first().waitFor();
  await search.fill("pesky poison"); // No page has the first word.
  await search.press("End");
  await page.locator('.md-search-result a[href*="acks.html#poison-messages"]').click();
  await page.locator("#poison-messages").waitFor();
  assert.deepEqual(problems, []);
} finally {
  await browser.close();
}
