/** Queues on a real node: workers in separate processes that are killed or shut down, and `sluice queue purge`. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { transform } from 'esbuild'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Client, RetryAfterError } from '../../src/app/sdk/index.ts'
import { warningsTo } from '../integration/client/start-cluster.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { asFiles, snippetsOf } from '../snippets.ts'

let running: TemporaryCluster

beforeAll(async () => {
  running = await startTemporaryCluster({ nodeCount: 1 })
})

afterAll(async () => running[Symbol.asyncDispose]())

/** The lock lasts an hour, so only a closed connection can release the record. The program never closes its client. */
const program = `
  import { Client } from '${new URL('../../src/app/sdk/index.ts', import.meta.url).href}'
  const client = new Client({ bootstrap: process.argv[1] })
  const queue = client.queue('jobs', { group: 'g', lockMs: 3_600_000 })
  await queue.run(async (_, { attempt }) => {
    console.log('try ' + attempt)
    await (attempt === 1 ? new Promise(() => {}) : queue.close())
  })`

test('a killed worker’s record is redelivered to the next worker, which exits once its queue is closed', async () => {
  const { bootstrap } = running
  await using client = new Client({ bootstrap })
  await client.admin.createTopic('jobs', { partitions: 1 })
  await client.producer().send('jobs', { value: 'one' })
  const ends: unknown[] = []
  for (const isKilled of [true, false]) {
    const worker = spawn(process.execPath, ['--input-type=module', '-e', program, bootstrap], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    onTestFinished(() => {
      worker.kill('SIGKILL')
    })
    const closed = once(worker, 'close')
    const line = String(await once(worker.stdout, 'data'))
    if (isKilled) worker.kill('SIGKILL')
    ends.push([line, await closed])
  }
  expect(ends).toEqual([
    ['try 1\n', [null, 'SIGKILL']],
    ['try 2\n', [0, null]],
  ])
  expect((await client.admin.groups.describe('g')).partitions).toMatchObject([{ lag: 0 }])
})

/** Blocks the event loop for the job's value, in ms. */
const blockingProgram = `
  import { Client } from '${new URL('../../src/app/sdk/index.ts', import.meta.url).href}'
  const [, bootstrap, name, stuckAfterMs] = process.argv
  const queue = await new Client({ bootstrap }).jobs(name)
  queue.work(({ value }) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, value)
    return 'blocking'
  }, { stuckAfterMs: Number(stuckAfterMs) })`

test(
  'a worker whose event loop is blocked keeps its job beyond lockMs, but not beyond stuckAfterMs',
  { tags: 'release', timeout: 180_000 },
  async () => {
    await using client = new Client({
      bootstrap: running.bootstrap,
      logger: warningsTo(() => undefined),
    })
    const run = async (name: string, blockMs: number, stuckAfterMs: number) => {
      const queue = await client.jobs<number>(name, { results: true })
      const args = ['--input-type=module', '-e', blockingProgram, running.bootstrap, name]
      const worker = spawn(process.execPath, [...args, String(stuckAfterMs)], { stdio: 'inherit' })
      onTestFinished(() => {
        worker.kill('SIGKILL')
      })
      const job = await queue.add(blockMs)
      await expect.poll(async () => job.state(), { timeout: 60_000 }).toBe('running')
      queue.work(() => 'idle')
      await job.result({ timeoutMs: 90_000 })
      return queue.get(job.id)
    }
    const jobs = await Promise.all([run('busy', 22_000, 600_000), run('stuck', 3_600_000, 8000)])
    expect(jobs).toMatchObject([
      { result: 'blocking', attempts: 1 },
      { result: 'idle', attempts: 2 },
    ])
  },
)

/** The job outlasts the signal, so a shutdown that does not wait for it ends the process first. */
const sendMail = `
  async function sendMail() {
    const terminated = new Promise((resolve) => process.once('SIGTERM', resolve))
    console.log('sending')
    await terminated
    await new Promise((resolve) => setTimeout(resolve, 300))
  }`

test(
  'on SIGTERM, the guide’s NestJS worker finishes its job, which still sends and is not redelivered',
  { tags: 'release', timeout: 120_000 },
  async () => {
    const { bootstrap } = running
    await using client = new Client({ bootstrap })
    const mails = await client.jobs('mails', { version: 1 })
    await mails.add({ to: 'ann' })
    const examples = snippetsOf('docs/build/graceful-shutdown.md')
      .filter((code) => code.includes('@nestjs/core'))
      .map((code) => code.replace('127.0.0.1:7092', bootstrap))
    expect(examples).toHaveLength(1)

    await asFiles(examples, async ([path = '']) => {
      // Node.js does not run decorators.
      const { code } = await transform(readFileSync(path, 'utf8'), {
        loader: 'ts',
        footer: sendMail,
        tsconfigRaw: { compilerOptions: { experimentalDecorators: true } },
      })
      writeFileSync(`${path}.mjs`, code)
      const app = spawn(process.execPath, [`${path}.mjs`], { stdio: ['ignore', 'pipe', 'inherit'] })
      onTestFinished(() => {
        app.kill('SIGKILL')
      })
      const closed = once(app, 'close')
      let output = ''
      app.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()))
      await expect.poll(() => output, { timeout: 60_000 }).toContain('sending\n')
      app.kill('SIGTERM')
      // Nest raises the signal again after its hooks.
      expect(await closed).toEqual([null, 'SIGTERM'])
    })

    expect(await client.admin.listOffsets('receipts', { type: 'latest' })).toMatchObject([
      { offset: 1 },
    ])
    expect(await client.admin.groups.describe('mails')).toMatchObject({
      members: [],
      partitions: [{ lag: 0, shared: { inFlight: 0, retrying: 0, dead: 0 } }],
    })
    await mails.add('next')
    const next = ['consume', 'mails', '--share', '--group', 'mails', '--max', '1']
    expect((await sluice([...next, '--bootstrap', bootstrap])).stdout).toBe('"next"\n')
  },
)

test(
  'sluice queue purge discards waiting jobs and retries once it is confirmed',
  { tags: 'release', timeout: 120_000 },
  async () => {
    const { bootstrap } = running
    const cli = async (...args: string[]) => sluice([...args, '--bootstrap', bootstrap])
    const purge = async (...flags: string[]) =>
      cli('queue', 'purge', 'images', '--group', 'resize', ...flags)
    await using client = new Client({ bootstrap })
    await client.admin.createTopic('images', { partitions: 1 })
    const producer = client.producer()
    await producer.send('images', { value: 'failing' })
    const queue = client.queue('images', { group: 'resize' })
    const backoff = { initialMs: 3_600_000, maxMs: 3_600_000 }
    const working = queue.run(async () => Promise.reject(new RetryAfterError(backoff.maxMs)), {
      retry: { backoff },
    })
    await expect
      .poll(async () => client.admin.groups.describe('resize'), { timeout: 30_000 })
      .toMatchObject({ scheduled: [{ count: 1 }] })
    expect((await cli('queue', 'pause', 'resize')).stdout).toContain('Group resize is paused.')
    for (const value of ['a', 'b']) await producer.send('images', { value })
    await producer.send('images', { value: 'delayed', delayMs: 3_600_000 })

    const job = async (...args: string[]) => cli('job', ...args, '--group', 'resize')
    const { id } = await producer.send('images', { value: 'unwanted' })
    expect((await job('list', 'images')).stdout).toMatch(/unwanted/)
    expect(await job('cancel', 'images', id)).toMatchObject({
      stdout: `Cancelled job ${id}, which was waiting.\n`,
      stderr: '',
    })
    expect(JSON.parse((await job('get', 'images', id, '--json')).stdout)).toMatchObject({
      id,
      state: 'cancelled',
    })
    await expect
      .poll(async () => (await job('list', 'images', '--state', 'retrying')).stdout, {
        timeout: 30_000,
      })
      .toMatch(/ 1 .*failing/)
    expect(await job('get', 'images', id.replace(/\d+$/, '99'))).toMatchObject({ status: 1 })
    expect((await cli('job', 'cancel', 'images', id, '--group', 'resise')).stderr).toContain(
      'resise',
    )

    const jobs = '3 jobs of group resize in images (1 in a long backoff)'
    expect((await purge('--dry-run')).stdout).toBe(`Would discard ${jobs}.\n`)
    const unconfirmed = await purge()
    expect(unconfirmed.status).toBe(2)
    expect(unconfirmed.stderr).toContain(`${jobs}: add --yes`)
    const purged = await purge('--yes')
    expect(purged).toMatchObject({ status: 0, stdout: `Discarded ${jobs}.\n` })
    expect(purged.stderr).toContain('sluice queue purge images --group resize --scheduled')
    expect(JSON.parse((await purge('--yes', '--scheduled', '--json')).stdout)).toMatchObject({
      jobCount: 0,
      retryCount: 0,
      scheduledCount: 1,
    })
    expect((await client.admin.groups.describe('resize')).scheduled).toEqual([])
    await queue.close()
    await working
    const limits = async (...flags: string[]) =>
      cli('queue', 'limits', 'resize', '--json', ...flags)
    await limits('--concurrency', '3', '--key-concurrency', '1', '--key-rate', '5/1s')
    expect(JSON.parse((await limits('--rate', '100/2m', '--concurrency', 'off')).stdout)).toEqual({
      group: 'resize',
      isPaused: true,
      concurrency: null,
      rateLimit: { max: 100, intervalMs: 120_000 },
      keyConcurrency: 1,
      keyRateLimit: { max: 5, intervalMs: 1000 },
    })
    for (const rate of ['100', '0/s', '1/0s', '1/2d'])
      expect((await limits('--rate', rate)).status).toBe(2)
    expect((await cli('queue', 'resume', 'resize')).stdout).toContain('is not paused')
    await producer.send('images', { value: 'next' })
    const next = await cli('consume', 'images', '--share', '--group', 'resize', '--max', '1')
    expect(next.stdout).toBe('next\n')
  },
)

test(
  "the cluster's retention deletes neither a dead letter nor the jobs of a full queue",
  { tags: 'release' },
  async () => {
    const set = [
      'log.retention.ms=500',
      'log.retention.bytes=20000',
      'log.retention.check.interval.ms=200',
    ]
    await using own = await startTemporaryCluster({ nodeCount: 1, set })
    await using client = new Client({ bootstrap: own.bootstrap })
    const { admin } = client
    const full = await client.jobs<string>('full', { partitions: 1, version: 1 })
    let addedCount = 0
    const fill = async (): Promise<void> => {
      for (; addedCount < 1000; addedCount++) await full.add('x'.repeat(1000))
    }
    await expect(fill()).rejects.toThrow('queue full is full')
    for (const name of ['mails', 'events']) await admin.createTopic(name, { partitions: 1 })
    const queue = client.queue('mails', { group: 'send' })
    const failing = queue.run(
      async () => {
        await queue.close()
        throw new Error('the mail server is down')
      },
      { retry: { attempts: 1 } },
    )
    await Promise.all([failing, client.producer().send('mails', { value: 'x' })])
    const startOf = async (name: string): Promise<number> =>
      (await admin.listOffsets(name, { type: 'earliest' })).reduce(
        (sum, { offset = 0 }) => sum + offset,
        0,
      )
    await client.producer().send('events', { value: 'newer than the dead letter' })
    await expect.poll(async () => startOf('events'), { timeout: 30_000 }).toBe(1)
    expect((await full.counts()).waiting).toBe(addedCount)
    expect(await admin.deadLetters.delete('mails.send.dead')).toBe(1)
    await expect.poll(async () => startOf('mails.send.dead'), { timeout: 30_000 }).toBe(1)
  },
)
