// Drives Chromium, and checks what must hold on every page.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { chromium } from "playwright-core";
import { eventually, timeoutMs } from "./wait.mjs";

const axeSource = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

// Tests end before optimized code has paid for its compilation, and each further process costs CPU time.
const cheaperArguments = [
  "--js-flags=--no-opt,--no-maglev",
  "--in-process-gpu",
  "--enable-features=NetworkServiceInProcess2",
];

export const launchBrowser = ({ asUsersDo = false } = {}) =>
  chromium.launch({
    executablePath: process.env.QUEEN_TEST_CHROMIUM ?? "/usr/bin/chromium-headless-shell",
    args: [
      "--disable-gpu",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
      "--no-first-run",
      ...(asUsersDo ? [] : cheaperArguments),
    ],
  });

/** Opens a page. `close` fails if the page logged an error or contacted another host. */
export async function openPage(
  browser,
  url,
  { colorScheme = "light", width = 1360, height = 800, ...options } = {},
) {
  const context = await browser.newContext({
    viewport: { width, height },
    colorScheme,
    hasTouch: width < 500,
    reducedMotion: "reduce", // Animations cost a core without a GPU.
    ...options,
  });
  const page = await context.newPage();
  const { origin } = new URL(url);
  const errors = [];
  page.setDefaultTimeout(timeoutMs);
  page.on("console", message => {
    // The browser itself logs every error response.
    if (message.type() === "error" && !message.text().includes("Failed to load resource"))
      errors.push(message.text());
  });
  page.on("pageerror", error => errors.push(error.stack));
  page.on("request", request => {
    if (!request.url().startsWith(origin) && !/^(data|blob|about):/.test(request.url()))
      errors.push(`request to ${request.url()}`);
  });
  // Tests a page under development against a broker that was built earlier.
  const path = process.env.QUEEN_TEST_PAGE;
  if (path) await page.route(`${origin}/`, route => route.fulfill({ path, contentType: "text/html" }));
  await page.goto(url);
  const close = async () => {
    await context.close();
    assert.deepEqual(errors, []);
  };
  return { page, close };
}

export async function withPage(browser, url, body, options = undefined) {
  const { page, close } = await openPage(browser, url, options);
  try {
    await body(page);
  } finally {
    await close();
  }
}

export const navigate = (page, hash) => page.evaluate(target => void (location.hash = target), hash);
export const refresh = page => page.evaluate(() => dispatchEvent(new Event("refresh")));
export const waitForText = (scope, text) => scope.getByText(text).first().waitFor();
export const tableRow = (scope, text) => scope.getByRole("row").filter({ hasText: text });
export const click = (scope, name) => scope.getByRole("button", { name, exact: true }).first().click();
export const statValue = (page, label) =>
  page
    .locator(".stat", { has: page.locator("dt", { hasText: label }) })
    .locator("dd")
    .first();

export async function pressKeys(page, ...keys) {
  for (const key of keys) await page.keyboard.press(key);
}

/** Refreshes the page's data until an element appears or disappears, without waiting for polls. */
export async function refreshUntil(page, locator, state = "visible", timeout = timeoutMs) {
  const attempt = async () => {
    await refresh(page);
    try {
      await locator.first().waitFor({ state, timeout: 1000 });
    } catch (error) {
      // On a busy machine, a single check can take longer than that.
      const isDone = state === "detached" ? (await locator.count()) === 0 : await locator.first().isVisible();
      if (!isDone) throw error;
    }
  };
  await eventually(attempt, { intervalMs: 0, timeout }).catch(async () => {
    throw new Error(`${locator} is not ${state}; the page says: ${await page.locator("main").innerText()}`);
  });
  return locator.first();
}

export const alertItem = (page, text) => page.locator(".alert", { hasText: text });
export const severityOf = alert => alert.locator("> .badge").textContent();

/** In the open dialog: checks the preview, confirms, checks the outcome, optionally undoes, and closes. */
export async function confirmAction(
  page,
  { preview = [], type, confirm, outcome, undo, undone = "Undone." },
) {
  const dialog = page.getByRole("dialog");
  for (const text of preview) await waitForText(dialog, text);
  if (type !== undefined) {
    const confirmation = dialog.getByLabel(/To confirm, type/);
    await confirmation.waitFor();
    assert.equal(await dialog.getByRole("button", { name: confirm, exact: true }).isDisabled(), true);
    await confirmation.fill(type);
  }
  await click(dialog, confirm);
  await waitForText(dialog, outcome);
  if (undo) {
    await click(dialog, undo);
    await waitForText(dialog, undone);
  }
  await click(dialog, "Close");
}

/** The violations that axe-core finds, one line each. */
export async function accessibilityFindings(page) {
  // Injected through the debugger, because the page's security policy allows no other script.
  if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(`${axeSource};0`);
  return page.evaluate(async () => {
    const { violations } = await globalThis.axe.run(document, { resultTypes: ["violations"] });
    return violations.flatMap(({ id, nodes }) =>
      nodes.map(node => `${id}: ${node.target.join(" ")}: ${node.failureSummary}`),
    );
  });
}

/** Labels that are cut off, and containers that scroll sideways. */
export const layoutFindings = page =>
  page.evaluate(() => {
    const labels =
      "html, main, dialog, [role=columnheader], .numeric, [role=gridcell]:has(> .badge, > button, > time), button, dt, h1, .node-facts";
    return [...document.querySelectorAll(labels)]
      .filter(element => element.clientWidth > 0 && element.scrollWidth > element.clientWidth + 1)
      .map(element => `clipped <${element.localName}>: ${element.textContent.slice(0, 40)}`);
  });
