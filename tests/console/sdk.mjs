// The TypeScript SDK, compiled from its sources with the console's esbuild.
import { execFileSync } from "node:child_process";
import { cpSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

export function loadSdk() {
  const require = createRequire(join(process.env.QUEEN_CONSOLE_BUILD, "package.json"));
  const source = join(process.env.QUEEN_SOURCE_DIR, "net/sdk/typescript");
  // This file is loaded through a link in the build folder, beside node_modules.
  const target = join(import.meta.dirname, "../sdk");
  rmSync(target, { recursive: true, force: true });
  cpSync(join(source, "src"), join(target, "src"), { recursive: true });
  cpSync(join(source, "tsconfig.json"), join(target, "tsconfig.json"));
  const generator = join(source, "scripts/generate-types.mjs");
  execFileSync(process.execPath, [generator, join(target, "src/generated/openapi.ts")]);
  require("esbuild").buildSync({
    entryPoints: [join(target, "src/**/*.ts")],
    format: "cjs",
    target: "node26",
    outdir: join(target, "dist"),
  });
  cpSync(join(source, "package.json"), join(target, "package.json"));
  return require(join(target, "dist/index.js"));
}
