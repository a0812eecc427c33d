import { createRequire } from 'node:module'
import { resolve } from 'node:path'

/** Returns `QUEEND`, or else the broker of the package `queen-server`, or else `queend`. */
export function findBroker(): string {
  if (process.env.QUEEND) return process.env.QUEEND
  // The project comes first, because a linked or hoisted SDK cannot see the project's packages.
  for (const importer of [resolve('package.json'), __filename]) {
    try {
      return createRequire(importer).resolve('queen-server/bin/queend')
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw error
    }
  }
  return 'queend'
}
