// list-api.mjs [DIST]: prints the public API of a build, one name or signature per line.
// It follows the types that the exports mention. Types generated from openapi.json are only named.
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'

const dist = process.argv[2] ?? fileURLToPath(new URL('../dist', import.meta.url))
const entries = {
  'queen-sdk': 'index.d.ts',
  'queen-sdk/postgres': 'postgres/index.d.ts',
  'queen-sdk/testing': 'testing/index.d.ts',
}
const program = ts.createProgram(
  Object.values(entries).map((file) => join(dist, file)),
  { module: ts.ModuleKind.Node16, types: [], noLib: true },
)
const checker = program.getTypeChecker()
const printer = ts.createPrinter({ removeComments: true })
const lines = new Set()
const visited = new Set()

const print = (node) =>
  printer.printNode(ts.EmitHint.Unspecified, node, node.getSourceFile()).replace(/\s+/g, ' ')
const resolve = (symbol) =>
  symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
const isPublic = (member) =>
  !(member.name && ts.isPrivateIdentifier(member.name)) &&
  !(ts.getCombinedModifierFlags(member) & ts.ModifierFlags.NonPublicAccessibilityModifier)

function follow(node) {
  const symbol = ts.isIdentifier(node) && checker.getSymbolAtLocation(node)
  if (symbol) visit(resolve(symbol))
  ts.forEachChild(node, follow)
}

function list(prefix, node) {
  lines.add(`${prefix}${print(node)}`)
  follow(node)
}

function visit(symbol) {
  if (visited.has(symbol)) return
  visited.add(symbol)
  for (const declaration of symbol.declarations ?? []) {
    const { fileName } = declaration.getSourceFile()
    if (!fileName.startsWith(dist) || fileName.includes('/generated/')) continue
    const { name } = symbol
    if (ts.isFunctionDeclaration(declaration)) list('', declaration)
    else if (ts.isTypeAliasDeclaration(declaration)) {
      const { type } = declaration
      for (const part of ts.isUnionTypeNode(type) ? type.types : [type]) list(`${name} = `, part)
      // An intersection adds members to its parts, as an interface may gain members.
      if (ts.isIntersectionTypeNode(type)) for (const part of type.types) list(`${name} = `, part)
    } else if (ts.isClassDeclaration(declaration) || ts.isInterfaceDeclaration(declaration)) {
      for (const clause of declaration.heritageClauses ?? []) list(`${name}`, clause)
      for (const member of declaration.members.filter(isPublic)) list(`${name}: `, member)
    } else continue
    declaration.typeParameters?.forEach((parameter, index) =>
      list(`${name}<${index}>: `, parameter),
    )
  }
}

for (const [specifier, file] of Object.entries(entries)) {
  const module = checker.getSymbolAtLocation(program.getSourceFile(join(dist, file)))
  for (const symbol of checker.getExportsOfModule(module)) {
    const typeOnly = symbol.declarations.some(ts.isTypeOnlyImportOrExportDeclaration)
    lines.add(`${specifier} exports ${typeOnly ? 'type ' : ''}${symbol.name}`)
    visit(resolve(symbol))
  }
}
console.log([...lines].sort().join('\n'))
