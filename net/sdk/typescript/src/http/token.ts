import { readFileSync } from 'node:fs'

/** A token, or a function that is called before each request. `refresh` is true after a 401. */
export type BearerToken = string | ((context: { refresh: boolean }) => string | Promise<string>)

/** Reads the file at its first use, and again after every 401. */
export function tokenFile(path: string): BearerToken {
  let token = ''
  return ({ refresh }) => {
    if (refresh || token === '') token = readFileSync(path, 'utf8').trim()
    if (token === '') throw new Error(`the token file ${path} is empty`)
    return token
  }
}
