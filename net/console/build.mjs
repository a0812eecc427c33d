// Makes one HTML file of src/: styles and scripts inside, and a policy that allows
// exactly these. Runs where node_modules and a link to src/ are.
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { minify } from "terser";

// A phone at night loads this over a bad line. The charts take 22 KB of it.
const packedBytesMax = 200_000;

// uPlot keeps everything that it can do in one object and one function, so that no
// bundler sees what is unused. The page draws plain lines over time, and writes
// numbers and times itself: the rest stays out, which is 5 KB packed, and 40 ms of
// the start for formats that nobody reads.
const unused = [
  [/^\t\(paths\.(stepped|bars|spline) .*\n/gm, ""],
  [/^\t?uPlot\.(?!paths)\w+ +=.*\n/gm, ""],
  [/\b(\w+\.)?distr == +(3|4|100)\b/g, "false"], // logarithms
  [/\bmode == 2\b/g, "false"], // scattered points
  [/new Intl\.NumberFormat\(.*\)/, "{ format: String }"],
  [/new Intl\.DateTimeFormat\(\)\.resolvedOptions\(\)\.timeZone/, "undefined"],
  [/(const _time(AxisVals|SeriesVal) +=).*;/g, "$1 null;"],
  [/timeAxisVals\(_tzDate, timeAxisStamps\(av, _fmtDate\)\)/, "av"],
  [/timeAxisVal\(_tzDate, av\)/, "av"],
  [/timeSeriesVal\(_tzDate, timeSeriesStamp\(sv, _fmtDate\)\)/, "sv"],
  [/(const _timeAxisStamps =) \[[^;]*\];/, "$1 0;"],
];
const plainLines = {
  name: "plain lines",
  setup(to) {
    to.onLoad({ filter: /uPlot\.esm\.js$/ }, ({ path }) => {
      let contents = readFileSync(path, "utf8");
      for (const [part, by] of unused) {
        const less = contents.replace(part, by);
        if (less === contents) throw new Error(`this uPlot has no ${part}`);
        contents = less;
      }
      return { contents, loader: "js" };
    });
  },
};

async function bundle(entry, more) {
  const { outputFiles } = await build({
    entryPoints: [`src/${entry}`],
    bundle: true,
    minify: true,
    format: "iife",
    target: "es2022",
    jsx: "transform",
    jsxFactory: "jsxElement",
    jsxFragment: "JsxFragment",
    inject: ["src/jsx.ts"],
    plugins: [plainLines],
    preserveSymlinks: true,
    tsconfigRaw: {},
    write: false,
    outdir: "out",
    legalComments: "eof",
    charset: "utf8",
    ...more,
  });
  const text = end => outputFiles.find(f => f.path.endsWith(end))?.text.trim();
  return { js: text(".js"), css: text(".css") };
}
// It finds more to fold than esbuild does: 3 KB packed.
async function folded(js) {
  const { code } = await minify(js, { ecma: 2022, compress: { passes: 2 } });
  return code.replaceAll("</script", "<\\/script");
}
const main = await bundle("main.tsx"),
  style = main.css,
  script = await folded(main.js),
  plot = await folded((await bundle("plot.ts", { inject: [] })).js),
  first = await folded((await bundle("boot.ts", { inject: [] })).js);
// The frame, as main.tsx draws it again: what is there stays.
const { js } = await bundle("pages.ts", { format: "esm" }),
  { pages } = await import(`data:text/javascript,${encodeURIComponent(js)}`);
const frame = `<header><a class="brand" href="#/">Queen</a><span class="host quiet"></span>
<search class="search"><input aria-label="Search"></search></header>
<nav aria-label="Pages">${pages.map(p => `<a href="#/${p.page}">${p.title}</a>`).join("")}</nav>`;

const hash = of => `'sha256-${createHash("sha256").update(of).digest("base64")}'`;
const policy = [
  "default-src 'none'",
  `script-src ${[first, script, plot].map(hash).join(" ")}`,
  `style-src ${hash(style)}`,
  "connect-src 'self'",
  "img-src data:",
  "base-uri 'none'",
  "form-action 'none'",
].join("; ");
const page = `<!doctype html>
<html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width,initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<title>Queen</title>
<link rel="icon" href="data:,">
<style>${style}</style></head>
<!-- With Preact, (c) 2015-present Jason Miller, and uPlot, (c) 2022 Leon Sorokin: both under the MIT License. -->
<body>${frame}
<noscript>This page asks the broker by JavaScript, which is switched off here.</noscript>
<script>${first}</script>
<script type="text/plain" id="main">${script}</script>
<script type="text/plain" id="plot">${plot}</script></body></html>
`;
const packed = gzipSync(page, { level: 9 }).length;
if (packed > packedBytesMax) {
  console.error(`the console has ${packed} bytes packed; ${packedBytesMax} are allowed`);
  process.exit(1);
}
writeFileSync(process.argv[2], page);
