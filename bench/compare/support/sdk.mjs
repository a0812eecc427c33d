// The TypeScript SDK of this checkout, or the built one in the folder $QUEEN_SDK.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

const folder = process.env.QUEEN_SDK ?? join(import.meta.dirname, '../../../net/sdk/typescript')

export const { Queen, defineQueue, defineWorkflow } = await import(
  pathToFileURL(join(folder, 'dist/index.mjs'))
)
