// The other systems are installed under build/, so that the sources stay clean.
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'

const here = import.meta.dirname
const folder = join(here, '../../../build/compare')

export const requireInstalled = createRequire(join(folder, 'package.json'))

export function install() {
  const [lock, installed] = [join(here, 'package-lock.json'), join(folder, 'installed.json')]
  if (existsSync(installed) && readFileSync(installed).equals(readFileSync(lock))) return
  // .npmrc disables install scripts, one of which reports the installation.
  for (const name of ['.npmrc', 'package.json', 'package-lock.json'])
    cpSync(join(here, name), join(folder, name))
  execFileSync('npm', ['ci', '--prefer-offline'], {
    cwd: folder,
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  cpSync(lock, installed)
}
