// Loaded first, and without imports, which an ESM bundle would fail on with "Dynamic require".
export const bundlingAdvice =
  'queen-sdk cannot be bundled; mark it as external, as with --external:queen-sdk in esbuild'

if (typeof __filename === 'undefined') throw new Error(bundlingAdvice)
