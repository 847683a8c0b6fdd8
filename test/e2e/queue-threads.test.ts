/** Job handlers in threads, on a real node. Titles name the reports about BullMQ's sandboxed processors that they repeat. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client, type JobQueueOptions, RetryAfterError } from '../../src/app/sdk/index.ts'
import { warningsTo } from '../integration/client/start-cluster.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

const sdk = new URL('../../src/app/sdk/index.ts', import.meta.url).href
const retryPolicy = new URL('../../src/client/handler/retry-policy.ts', import.meta.url).href
const directory = mkdtempSync(join(tmpdir(), 'sluice-threads-'))
const soon = { timeout: 30_000 }
const warnings: string[] = []
let running: TemporaryCluster
let client: Client
let count = 0

beforeAll(async () => {
  running = await startTemporaryCluster({ nodeCount: 1 })
  const logger = warningsTo(({ reason }) => warnings.push(String(reason)))
  client = new Client({ bootstrap: running.bootstrap, logger })
})

afterAll(async () => {
  await client.close()
  await running[Symbol.asyncDispose]()
  rmSync(directory, { recursive: true })
})

function moduleOf(source: string, extension = 'mjs'): URL {
  const path = join(directory, `handler-${count++}.${extension}`)
  writeFileSync(path, source)
  return pathToFileURL(path)
}

async function open(options: JobQueueOptions<string> = {}) {
  const queue = await client.jobs<string>(`q${count++}`, {
    partitions: 1,
    results: true,
    retry: { attempts: 1 },
    ...options,
  })
  const ended = async (value: string) => {
    const job = await queue.add(value)
    await expect.poll(async () => job.state(), soon).toMatch(/completed|dead/)
    return queue.get(job.id)
  }
  return { queue, ended }
}

/** Does what a job's value says, and returns the ID of its thread. */
const actor = moduleOf(`
  import { threadId } from 'node:worker_threads'
  export default async ({ value }, { reportProgress }) => {
    reportProgress('started')
    if (value === 'spin') for (;;);
    if (value === 'block') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2500)
    if (value === 'exit') process.exit(3)
    if (value === 'grow') for (const kept = []; ; ) kept.push(new Array(10_000).fill(0))
    if (value === 'uncaught') await new Promise(() => setTimeout(() => { throw new Error('stray') }))
    if (value === 'later') new BroadcastChannel('fail').onmessage = () => { throw new Error('after the job') }
    return value === 'map' ? new Map() : threadId
  }`)

test.each([
  ['mjs', 'export default ({ value }, { attempt }) => ({ value, attempt, at: new Date(0) })'],
  ['cjs', 'module.exports = ({ value }, { attempt }) => ({ value, attempt, at: new Date(0) })'],
  ['cjs', 'exports.default = ({ value }, { attempt }) => ({ value, attempt, at: new Date(0) })'],
  [
    'mts',
    'export default ({ value }: any, { attempt }: any) => ({ value, attempt, at: new Date(0) })',
  ],
])('the handler is the default export of a module: %s, %s', async (extension, source) => {
  const { queue, ended } = await open()
  await using _worker = queue.work(moduleOf(source, extension))
  expect((await ended('a'))?.result).toEqual({
    value: 'a',
    attempt: 1,
    at: '1970-01-01T00:00:00.000Z',
  })
})

test('blocked handlers run in parallel and keep their locks, and further jobs wait (bullmq#2366)', async () => {
  const { queue, ended } = await open()
  await using _worker = queue.work(actor, { concurrency: 2, lockMs: 1000 })
  const jobs = await Promise.all(['block', 'block', 'block'].map(ended))
  expect(jobs).toMatchObject(jobs.map(() => ({ state: 'completed', attempts: 1 })))
  expect(new Set(jobs.map((job) => job?.result)).size).toBe(2)
})

test.each([
  ['spin', /exceeded handlerTimeoutMs/],
  ['exit', /thread exited with status 3/],
  ['grow', /ran out of memory/],
  ['uncaught', /uncaught error: .*stray/],
])(
  'a handler that does %s fails its attempt, and its thread is replaced (bullmq#2979)',
  async (value, error) => {
    const { queue, ended } = await open()
    const handlerTimeoutMs = value === 'spin' ? 500 : 30_000
    await using _worker = queue.work(actor, { handlerTimeoutMs, threadMemoryMbMax: 64 })
    const before = await ended('')
    expect((await ended(value))?.lastError).toMatch(error)
    const after = await ended('')
    expect(after?.state).toBe('completed')
    expect(after?.result).not.toBe(before?.result)
    expect(warnings.filter((reason) => reason.includes('ignored its signal'))).toEqual([])
  },
)

test('a cancellation and a shutdown stop a busy loop, whose progress is visible', async () => {
  const { queue } = await open()
  const worker = queue.work(actor, { stopTimeoutMs: 100 })
  const jobs = await queue.addMany(['spin', 'spin'])
  const details = async (at: number) => queue.get(jobs[at]?.id ?? '')
  await expect.poll(async () => details(0), soon).toMatchObject({ progress: 'started' })
  await jobs[0]?.cancel()
  await expect.poll(async () => details(1), soon).toMatchObject({ progress: 'started' })
  await worker.close()
  expect(await details(1)).toMatchObject({ state: 'waiting', attempts: 0 })
})

test('a thread that fails between jobs is replaced and reported, and a result without JSON is explained', async () => {
  const { queue, ended } = await open()
  await using _worker = queue.work(actor)
  expect((await ended('later'))?.state).toBe('completed')
  const channel = new BroadcastChannel('fail')
  channel.postMessage('now')
  channel.close()
  await expect.poll(() => warnings.join(), soon).toMatch(/is replaced: .*after the job/)
  expect((await ended('map'))?.resultError).toMatch(/cannot be stored as JSON: .*Map/)
})

test('errors keep their class, fields, cause and stack (bullmq#1317, #2566, #2962)', async () => {
  class Permanent extends Error {}
  const when = (error: unknown) => !(error instanceof Permanent)
  const { queue, ended } = await open({ retry: { attempts: 2, when } })
  const module = moduleOf(`
    import { RetryAfterError } from '${retryPolicy}'
    class Permanent extends Error {}
    class BadImage extends Permanent { code = 'BAD_IMAGE'; socket = () => {} }
    let waitCount = 0
    export default ({ value }) => {
      if (value === 'bad') throw new BadImage('', { cause: new TypeError('inner') })
      if (value === 'text') throw 'just text'
      if (waitCount++ < 3) throw new RetryAfterError(0, { usesAttempt: false })
    }`)
  const errors: unknown[] = []
  const onAttemptFailed = (error: unknown) => errors.push(error)
  await using _worker = queue.work(module, { errorClasses: [Permanent], onAttemptFailed })
  expect(await ended('bad')).toMatchObject({ state: 'dead', attempts: 1 })
  expect(errors[0]).toMatchObject({
    code: 'BAD_IMAGE',
    cause: expect.any(TypeError) as unknown,
    stack: expect.stringContaining(module.href) as unknown,
  })
  expect(await ended('wait')).toMatchObject({ state: 'completed', attempts: 1 })
  expect(errors[1]).toBeInstanceOf(RetryAfterError)
  expect(await ended('text')).toMatchObject({ attempts: 2, lastError: 'just text' })
})

test.each([
  ['a syntax error', 'export default {{', /cannot be loaded: .*Unexpected/],
  ['a missing import', "import './missing.mjs'", /Cannot find module/],
  ['no handler', 'export const handle = () => {}', /default export/],
  ['an exit', 'process.exit(1)', /exited with status 1/],
])('a module with %s stops the worker before it takes a job', async (_, source, message) => {
  const { queue } = await open()
  const job = await queue.add('a')
  await expect(queue.work(moduleOf(source), { concurrency: 2 }).done).rejects.toThrow(message)
  expect(await queue.get(job.id)).toMatchObject({ state: 'waiting', attempts: 0 })
})

test('a replacement that fails to load once fails no job (bullmq#4283)', async () => {
  const { queue, ended } = await open()
  const module = moduleOf(`
    import { existsSync, rmSync, writeFileSync } from 'node:fs'
    const flag = new URL('./fail-once', import.meta.url)
    if (existsSync(flag)) { rmSync(flag); throw new Error('not this time') }
    export default ({ value }) => { if (value === 'exit') { writeFileSync(flag, ''); process.exit(1) } }`)
  await using _worker = queue.work(module, { handlerTimeoutMs: 800 })
  await ended('exit')
  expect(await ended('')).toMatchObject({ state: 'completed', attempts: 1 })
})

test('a batch in a thread settles each job, also when it then exceeds its time limit', async () => {
  const { queue } = await open()
  const jobs = await queue.addMany(['a', 'b', 'c'])
  const module = moduleOf(`export default ([a, b]) => {
    a.complete(a.value + a.attempt)
    b.fail(new Error('only b'))
    for (;;);
  }`)
  await using _worker = queue.workBatch(module, { size: 3, waitMs: 5000, handlerTimeoutMs: 500 })
  await expect.poll(async () => queue.counts(), soon).toMatchObject({ completed: 1, dead: 2 })
  expect(await Promise.all(jobs.map(async ({ id }) => queue.get(id)))).toMatchObject([
    { result: 'a1' },
    { lastError: expect.stringContaining('only b') as unknown },
    { lastError: expect.stringContaining('handlerTimeoutMs') as unknown },
  ])
})

/** A module whose own client describes the children, in the queue `leaves`. */
function parentModule(leaves: string, handler: string): URL {
  return moduleOf(`
    import { Client } from '${sdk}'
    const leaves = await new Client({ bootstrap: '${running.bootstrap}' }).jobs('${leaves}')
    export default ${handler}`)
}

test('a parent in a thread adds children in steps, and reads their results page by page', async () => {
  const [{ queue, ended }, { queue: leaves }] = [await open(), await open()]
  await using _leaves = leaves.work(
    async ({ value, children }) => {
      if (value === 'bad') throw new Error('no good')
      return value + (await Array.fromAsync(children.results(leaves))).join('')
    },
    { concurrency: 100 },
  )
  const handler = `async ({ value, step, waitFor, children, childrenOf }) => {
    function* wide() { for (let at = 0; at < 1001; at++) yield leaves.job(String(at)) }
    async function* last() {
      const results = await Array.fromAsync(children.results(leaves))
      yield leaves.job(results.at(-1), { chain: [leaves.job('a'), leaves.job('b')], children: [leaves.job('c')] })
      yield leaves.job('bad', { optional: true })
    }
    if (value === 'invalid') return waitFor([leaves.job('x', { priority: 'none' })])
    if (step < 2) return waitFor(step === 0 ? wide() : last())
    const outcomes = await Array.fromAsync(children.of(leaves.name), (one) => one.result ?? one.state)
    return [childrenOf(1).count, ...outcomes]
  }`
  await using _parents = queue.work(parentModule(leaves.name, handler))
  expect(await ended('root')).toMatchObject({ result: [1001, '1000bac', 'dead'] })
  expect((await ended('invalid'))?.lastError).toMatch(/has no priority none/)
})

test('the parents of a batch in a thread wait, fail and continue separately', async () => {
  const [{ queue }, { queue: leaves }] = [await open(), await open()]
  const jobs = await queue.addMany(['completes', 'returns', 'invalid', 'plain'])
  await using _leaves = leaves.work(({ value }) => value.toUpperCase())
  const handler = `async (jobs) => {
    for (const job of jobs)
      if (job.value === 'plain' || job.step > 0) job.complete(await Array.fromAsync(job.children.results(leaves)))
      else {
        job.waitFor([job.value === 'invalid' ? 'text' : leaves.job(job.value)])
        if (job.value === 'completes') job.complete()
      }
  }`
  await using _parents = queue.workBatch(parentModule(leaves.name, handler), {
    size: 4,
    waitMs: 50,
  })
  await expect.poll(async () => queue.counts(), soon).toMatchObject({ completed: 3, dead: 1 })
  expect(await Promise.all(jobs.map(async ({ id }) => queue.get(id)))).toMatchObject([
    { result: ['COMPLETES'] },
    { result: ['RETURNS'] },
    { lastError: expect.stringContaining('a child must be') as unknown },
    { result: [] },
  ])
})

test('the output of a terminated thread is complete, and the process exits after close', async () => {
  const { queue } = await open()
  await queue.add('a')
  const module = moduleOf(`export default () => {
    console.log('one'); console.error('two'); console.log('three')
    for (;;);
  }`)
  const program = `
    import { Client } from '${sdk}'
    const client = new Client({ bootstrap: '${running.bootstrap}' })
    const worker = (await client.jobs('${queue.name}')).work(new URL('${module.href}'), {
      handlerTimeoutMs: 500,
      onAttemptFailed: () => { worker.close() },
    })
    await worker.done
    await client.close()`
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    program,
  ])
  expect([stdout, stderr.split('\n')[0]]).toEqual(['one\nthree\n', 'two'])
})
