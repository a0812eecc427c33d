// Preloaded into the tests' Node programs. Most end within seconds, before optimized code has
// paid for its compilation, so V8 is told to optimize later. Later versions lack this flag.
if (process.versions.node.startsWith("20."))
  require("node:v8").setFlagsFromString("--interrupt-budget=2000000");
