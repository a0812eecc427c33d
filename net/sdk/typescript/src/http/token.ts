import { readFileSync } from 'node:fs'

/** A token, or a function that is called before each request. `refresh` is true after a 401. */
export type BearerToken = string | ((context: { refresh: boolean }) => string | Promise<string>)

const fileTokens = new WeakSet<object>()

/** An application's function may give each caller another token, for example one per tenant. */
export const variesByCaller = (token: BearerToken | undefined): boolean =>
  typeof token === 'function' && !fileTokens.has(token)

/** Reads the file at its first use, and again after every 401. */
export function tokenFile(path: string): BearerToken {
  let token = ''
  const read: BearerToken = ({ refresh }) => {
    if (refresh || token === '') token = readFileSync(path, 'utf8').trim()
    if (token === '') throw new Error(`the token file ${path} is empty`)
    return token
  }
  fileTokens.add(read)
  return read
}
