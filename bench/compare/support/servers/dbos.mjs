// DBOS is a library that runs in the worker, on PostgreSQL.
import { requireInstalled } from '../packages.mjs'
import { urlOf } from './postgres.mjs'

export const { DBOS, DBOSClient } = requireInstalled('@dbos-inc/dbos-sdk')
export const createClient = (options) => DBOSClient.create({ systemDatabaseUrl: urlOf(options) })

/** Workflows must be registered first. */
export async function launchDbos(options) {
  DBOS.setConfig({
    name: 'bench',
    systemDatabaseUrl: urlOf(options),
    enableOTLP: false,
    tracingEnabled: false,
    logLevel: 'error',
  })
  await DBOS.launch()
}
