// build.mjs OUTPUT: bundles src/ into one HTML file with inline styles, scripts and font, and a
// content security policy that allows exactly those. It runs beside node_modules and a link to src/.
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { build } from "esbuild";

async function bundle(entry, format = "iife") {
  const { outputFiles } = await build({
    entryPoints: [`src/${entry}`],
    bundle: true,
    minify: true,
    // Frequent properties that no request, response or other chunk has.
    mangleProps:
      /^(confirmLabel|laterRequests|reportProgress|isStopped|effects|intervalMs|rowId|rowLink|defaultSort)$/,
    format,
    target: "es2022",
    jsx: "transform",
    jsxFactory: "jsxElement",
    jsxFragment: "JsxFragment",
    // Preact has side effects, so a chunk without JSX would get its own copy too.
    inject: entry.endsWith(".tsx") ? ["src/jsx.ts"] : [],
    preserveSymlinks: true,
    tsconfigRaw: {},
    write: false,
    outdir: "out",
    legalComments: "none",
  });
  const output = extension => outputFiles.find(file => file.path.endsWith(extension))?.text.trim();
  return { js: output(".js"), css: output(".css") };
}

const [main, boot, chart, layout, navigation] = await Promise.all([
  bundle("main.tsx"),
  bundle("boot.ts"),
  bundle("chunk-chart.ts"),
  bundle("chunk-layout.ts"),
  bundle("lib/navigation.ts", "esm"),
]);

// A static copy of the frame, which is painted before the main bundle is parsed.
const { navigationSections } = await import(`data:text/javascript,${encodeURIComponent(navigation.js)}`);
const navigationHtml = navigationSections.map(
  ({ heading, entries }) =>
    `<p class="nav-heading">${heading}</p>` +
    entries.map(({ page, title }) => `<a href="#/${page}"><span class="icon"></span>${title}</a>`).join(""),
);
const frame = `<header class="top-bar"></header><nav class="sidebar" aria-label="Pages">\
<a class="brand" href="#/"><span class="logo"></span>Queen</a>${navigationHtml.join("")}</nav>`;

const font = readFileSync("node_modules/@fontsource-variable/inter/files/inter-latin-wght-normal.woff2");
const style = `@font-face{font-family:Inter;font-weight:100 900;font-display:swap;\
src:url(data:font/woff2;base64,${font.toString("base64")})}${main.css}`;

const favicon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32"><rect width="32" height="32" rx="8" \
fill="#6246ea"/><path d="M6 11l6 5 4-8 4 8 6-5-3 13H9z" fill="#ffd875"/></svg>`;

// The licences of the bundled packages require their notices in every copy.
const notices = [
  "preact",
  "uplot",
  "@dagrejs/dagre",
  "@dagrejs/graphlib",
  "lucide",
  "@fontsource-variable/inter",
]
  .map(name => `${name}\n\n${readFileSync(`node_modules/${name}/LICENSE`, "utf8").replace(/-{2,}/g, "")}`)
  // Without their differing line breaks, equal paragraphs compress to almost nothing.
  .map(notice => notice.replace(/(?<=\S) *\r?\n *(?=\S)/g, " "))
  .join("\n");

const hash = text => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;
const policy = [
  "default-src 'none'",
  `script-src ${[boot, main, chart, layout].map(({ js }) => hash(js)).join(" ")}`,
  `style-src ${hash(style)}`,
  "connect-src 'self'",
  "img-src data:",
  "font-src data:",
  "base-uri 'none'",
  "form-action 'none'",
].join("; ");

const page = `<!doctype html>
<html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width,initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<title>Queen</title>
<link rel="icon" href="data:image/svg+xml,${encodeURIComponent(favicon)}">
<style>${style}</style></head>
<body><noscript>The Queen console needs JavaScript.</noscript>
<div id="app">${frame}</div>
<script>${boot.js}</script>
<script type="text/plain" id="chunk-main">${main.js}</script>
<script type="text/plain" id="chunk-layout">${layout.js}</script>
<script type="text/plain" id="chunk-chart">${chart.js}</script>
<!-- Third-party notices

${notices}--></body></html>
`;

writeFileSync(process.argv[2], page);
