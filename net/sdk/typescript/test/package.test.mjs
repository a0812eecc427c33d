import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { eventually, temporaryDirectory, testBroker } from './support/helpers.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const project = temporaryDirectory()
const run = (program, ...args) => promisify(execFile)(program, args, { cwd: project })
const write = (name, text) => writeFileSync(join(project, name), text)
function readmeExample(language, index = 0) {
  const blocks = readFileSync(join(root, 'README.md'), 'utf8').split('```' + language + '\n')
  return blocks[index + 1].split('```')[0]
}

before(async () => {
  write('package.json', '{"private":true}')
  // `prepack` is skipped: it would rebuild the files that the other tests are using.
  const packed = await run('npm', 'pack', '--ignore-scripts', '--json', root)
  await run(
    'npm',
    'install',
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
    JSON.parse(packed.stdout)[0].filename,
  )
})

test("the README's workers compile and run, and wrong types do not compile", async (t) => {
  write('worker.mts', readmeExample('ts'))
  write('jobs.mts', readmeExample('ts', 1))
  write(
    'types.cts',
    `import { Queen, defineQueue } from 'queen-sdk'
    const alerts = defineQueue<{ kind: string }>('alerts')
    const queen = new Queen('')
    // @ts-expect-error
    queen.queue(alerts).push({ kind: 1 })
    // @ts-expect-error
    queen.queue(alerts).push({ data: { kind: 'a' } })
    // @ts-expect-error
    queen.queue(alerts).push([{ kind: 'a' }])
    // @ts-expect-error
    queen.queue('untyped').push({ data: 1, partition: 'p' })
    // @ts-expect-error
    queen.transaction().queue('untyped').push([1, 2])
    queen.queue('untyped').push({ data: 1 }, {})
    queen.queue('untyped').push({ kind: 'a' })
    queen.queue(alerts).push([{ data: { kind: 'a' }, partition: 'p' }])
    type Json = string | Json[] | { [name: string]: Json }
    interface Tree { at: Date; id: string & { brand: 1 }; extra?: Json; children: Tree[] }
    queen.worker(defineQueue<Tree>('trees'), { group: 'g' }, ({ data }) => {
      const fields: [string, Tree['id'], Json?] = [data.children[0].at, data.id, data.extra]
      // @ts-expect-error
      data.at.getTime()
    })
    // @ts-expect-error
    defineQueue('jobs', { unordered: 'yes' })
    // @ts-expect-error
    queen.admin.setFlowPolicy('g', 'jobs', { perKey: { concurency: 1 } })
    queen.admin.getFlowPolicy('g', 'jobs').then(({ flow }) => flow && queen.admin.setFlowPolicy('h', 'jobs', flow))
    queen.admin.getQueue('jobs').then(({ storedBytes }): number | null | undefined => storedBytes)
    queen.queue(alerts).explain().then(([{ state }]) => state === 'rate limit' || state === 'concurrency limit')
    queen.worker(alerts, { group: 'g' }, (message, step) => {
      step.push(alerts, { kind: message.data.kind })
      // @ts-expect-error
      step.push(alerts, { kind: 1 })
      // @ts-expect-error
      step.schedule(alerts, 'k', {}, { delay: '1s' })
      // @ts-expect-error
      message.data.other
    })`,
  )
  const options = [
    '--strict',
    '--module',
    'node16',
    '--target',
    'es2022',
    '--lib',
    'es2022',
    '--types',
    'node',
    '--typeRoots',
    join(root, 'node_modules/@types'),
  ]
  await run(
    join(root, 'node_modules/.bin/tsc'),
    ...options,
    'worker.mts',
    'jobs.mts',
    'types.cts',
  ).catch((error) => assert.fail(error.stdout))

  const broker = await testBroker()
  t.after(() => broker.stop())
  const workers = ['worker.mjs', 'jobs.mjs'].map((file) =>
    spawn(process.execPath, [file], {
      cwd: project,
      env: { QUEEN_URL: broker.url },
      stdio: ['ignore', 'ignore', 'inherit'],
    }),
  )
  t.after(() => workers.forEach((worker) => worker.kill('SIGKILL')))
  assert.deepEqual(await eventually(() => broker.state('meters', 'meter-7')), { kwh: 600 })
  assert.deepEqual((await broker.messages('alerts'))[0].data, { kind: 'high' })
  assert.equal(await eventually(() => broker.state('mail', 'sent')), 1)
  for (const worker of workers) {
    worker.kill('SIGINT')
    assert.deepEqual(await once(worker, 'exit'), [0, null])
  }
})

test("the README's test passes, and ESM and CommonJS share their classes", async () => {
  write('reminder.mjs', readmeExample('js'))
  await run(process.execPath, 'reminder.mjs')
  const { stdout } = await run(
    process.execPath,
    '-e',
    "import('queen-sdk').then((esm) => console.log(String(esm.NonRetryable === require('queen-sdk').NonRetryable)))",
  )
  assert.equal(stdout, 'true\n')
})
