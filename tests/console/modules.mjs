// Loads the console's modules into Node, for tests that need no browser.
import { createRequire } from "node:module";
import { join } from "node:path";

/** Bundles and imports a module whose imports start with "./src/". `globals` replace the default ones. */
export async function importSource(contents, globals = {}) {
  const resolveDir = process.env.QUEEN_CONSOLE_BUILD;
  const { build } = createRequire(join(resolveDir, "package.json"))("esbuild");
  const { outputFiles } = await build({
    stdin: { contents, resolveDir },
    bundle: true,
    format: "esm",
    loader: { ".css": "empty" },
    jsxFactory: "jsxElement",
    jsxFragment: "JsxFragment",
    inject: [join(resolveDir, "src/jsx.ts")],
    preserveSymlinks: true,
    tsconfigRaw: {},
    write: false,
    // Without a name, every line of a stack trace would contain the whole bundle.
    footer: { js: "//# sourceURL=console-bundle.js" },
  });
  // The browser globals that these modules use.
  Object.assign(globalThis, {
    sessionStorage: { getItem: () => "token" },
    localStorage: { getItem: () => null, setItem: () => {} },
    location: { hash: "" },
    document: Object.assign(new EventTarget(), { baseURI: "https://proxy.test/queen/" }),
    ...globals,
  });
  return import(`data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`);
}
