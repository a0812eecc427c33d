// Prepares `npm pack`: removes stale build output and adds the project's license.
import { copyFileSync, rmSync } from 'node:fs'

rmSync(new URL('../dist', import.meta.url), { recursive: true, force: true })
copyFileSync(
  new URL('../../../../LICENSE', import.meta.url),
  new URL('../LICENSE', import.meta.url),
)
