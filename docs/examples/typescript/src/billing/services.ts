// The database, and the provider of payments and mail.
import pg from 'pg'

const providerUrl = process.env.PROVIDER_URL ?? 'http://127.0.0.1:8081'

export const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
// Without these listeners, a lost connection would end the process.
pool.on('error', console.error)
pool.on('connect', (connection) => connection.on('error', console.error))

/** `key` is a business id, because `step.key` can change when the broker is restored. */
export async function callProvider(path: string, key: string, body: unknown): Promise<void> {
  const response = await fetch(providerUrl + path, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', 'Idempotency-Key': key },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(30_000),
  })
  await response.body?.cancel()
  if (!response.ok) throw new Error(`POST ${path} returned ${response.status}`)
}
