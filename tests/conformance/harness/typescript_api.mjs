// Prints the members of every exported type of a built package, as JSON.
// Usage: node typescript_api.mjs <folder of the built package>
import { createRequire } from 'node:module'
import { join } from 'node:path'

const ts = createRequire(join(process.argv[2], 'package.json'))('typescript')
const entry = join(process.argv[2], 'dist/index.d.ts')
const program = ts.createProgram([entry], { types: [], lib: ['lib.es2022.d.ts'] })
const checker = program.getTypeChecker()

const isPublic = (member) =>
  !/^(#|__)/.test(member.name) &&
  (member.declarations ?? []).every(
    (declaration) =>
      !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier),
  )

function members(type) {
  const eventKind = type.isUnion() && type.getProperty('type')
  if (eventKind) return checker.getTypeOfSymbol(eventKind).types.map(({ value }) => value)
  return type
    .getProperties()
    .filter(isPublic)
    .map(({ name }) => name)
}

const api = {}
for (const name of checker.getExportsOfModule(
  checker.getSymbolAtLocation(program.getSourceFile(entry)),
)) {
  const symbol = name.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(name) : name
  api[name.name] = members(checker.getDeclaredTypeOfSymbol(symbol))
}
console.log(JSON.stringify(api))
