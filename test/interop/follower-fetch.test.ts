/** Runs Kafka's Java consumer, librdkafka, kafkajs and the CLI with a rack (KIP-392). Part of `npm run interop`. */
import { spawn } from 'node:child_process'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { sluice } from '../processes/command.ts'
import { consumedBytes, startRackCluster } from '../processes/rack-cluster.ts'
import { startJava } from './java-process.ts'
import { confluentPython } from './registry/python-packages.ts'

const isFullRun = process.env['INTEROP'] === 'all'
const patiently = { timeout: 90_000, interval: 500 }
const pathOf = (name: string): string => new URL(name, import.meta.url).pathname

async function startPython(
  args: readonly string[],
): Promise<Disposable & { stdout: () => string }> {
  const env = { ...process.env, PYTHONPATH: await confluentPython() }
  const child = spawn('python3', args, { env, stdio: ['ignore', 'pipe', 'inherit'] })
  let stdout = ''
  child.stdout.on('data', (chunk: Buffer) => (stdout += chunk.toString()))
  return { stdout: () => stdout, [Symbol.dispose]: () => child.kill('SIGKILL') }
}

test.skipIf(!isFullRun)(
  'consumers with client.rack read from their follower, and from the leader whenever it cannot serve them (only in `npm run interop`)',
  async () => {
    await using store = await mkdtempDisposable(join(tmpdir(), 'sluice-store-'))
    await using running = await startRackCluster([
      `remote.log.storage.url=file://${store.path}`,
      'remote.log.manager.task.interval.ms=500',
      'remote.log.upload.interval.ms=1000',
      'log.retention.check.interval.ms=500',
    ])
    await using client = new Client({ bootstrap: running.bootstrap })
    const { admin } = client
    // Retention deletes whole segments, and the polls below would keep a single one young.
    const config = {
      'remote.storage.enable': 'true',
      'local.retention.ms': '3000',
      'segment.ms': '1000',
    }
    await admin.createTopic('t', { assignments: [[1, 2, 3]], config })
    const producer = client.producer()
    let [expected, all] = ['', '']
    const send = async (key = 'plain'): Promise<void> => {
      const line = `${(await producer.send('t', { key, value: 'x'.repeat(1000) })).offset}\n`
      all += line
      expected += key === 'rewind' ? line + all : line
    }
    await send()
    const args = [running.bootstrap, 't', 'rack-2']
    using java = await startJava([pathOf('RackConsumer.java'), ...args])
    using python = await startPython([pathOf('rack_consumer.py'), ...args])
    const awaitConsumed = async (): Promise<void> => {
      await expect
        .poll(() => [java.stdout(), python.stdout()], patiently)
        .toEqual([expected, expected])
    }
    /** Sends a record, and returns how many records brokers 1 and 2 deliver until both consumers have caught up. */
    const deliver = async (key?: string): Promise<readonly number[]> => {
      const counts = async (): Promise<number[]> =>
        Promise.all([1, 2].map(async (id) => consumedBytes(running, id)))
      await awaitConsumed()
      const before = await counts()
      await send(key)
      await awaitConsumed()
      return (await counts()).map((bytes, at) => Math.floor((bytes - (before[at] ?? 0)) / 1000))
    }
    await expect.poll(async () => deliver(), patiently).toEqual([0, 2])

    // Once offset 0 is only in the object store, the follower sends both consumers back, and neither may reset.
    await expect.poll(async () => (await deliver('rewind'))[0], patiently).toBeGreaterThan(1)
    await expect.poll(async () => deliver(), patiently).toEqual([0, 2])

    await admin.reassignments.start([{ topic: 't', partition: 0, replicas: [1, 3] }])
    await expect.poll(async () => deliver(), patiently).toEqual([2, 0])
    await admin.reassignments.start([{ topic: 't', partition: 0, replicas: [1, 2, 3] }])
    await expect.poll(async () => deliver(), patiently).toEqual([0, 2])

    await running.cluster.kill(2)
    await send()
    await awaitConsumed()
  },
  400_000,
)

test.skipIf(!isFullRun)(
  'the CLI and kafkajs read from the follower in their rack (only in `npm run interop`)',
  async () => {
    await using running = await startRackCluster()
    await using client = new Client({ bootstrap: running.bootstrap })
    await client.admin.createTopic('t', { assignments: [[1, 2, 3]] })
    const value = 'x'.repeat(1000)
    await client.producer().send('t', { value })
    /** Returns how many records each broker delivers while `read` gets the topic's only record. */
    const deliveries = async (read: () => Promise<string>): Promise<readonly number[]> => {
      const counts = async (): Promise<number[]> =>
        Promise.all([1, 2, 3].map(async (id) => consumedBytes(running, id)))
      const before = await counts()
      expect((await read()).trim()).toBe(value)
      return (await counts()).map((bytes, at) => Math.floor((bytes - (before[at] ?? 0)) / 1000))
    }
    const consume = async (...args: readonly string[]): Promise<string> =>
      (await sluice(['consume', 't', '--bootstrap', running.bootstrap, ...args])).stdout
    expect(await deliveries(consume)).toEqual([1, 0, 0])
    expect(await deliveries(async () => consume('--rack', 'rack-2'))).toEqual([0, 1, 0])
    const asMember = ['--rack', 'rack-3', '--group', 'cli', '--max', '1']
    expect(await deliveries(async () => consume(...asMember))).toEqual([0, 0, 1])
    const shared = await sluice([
      'consume',
      't',
      '--share',
      ...asMember,
      '--bootstrap',
      running.bootstrap,
    ])
    expect(shared.status).toBe(2)
    expect(shared.stderr).toContain('Remove --rack or --share')

    const brokers = running.bootstrap.split(',')
    const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: 'js', rackId: 'rack-2', maxWaitTimeInMs: 100 })
    onTestFinished(async () => consumer.disconnect())
    const withKafkajs = async (): Promise<string> => {
      const received: string[] = []
      await consumer.subscribe({ topic: 't', fromBeginning: true })
      await consumer.run({
        eachMessage: async ({ message }) => {
          received.push(String(message.value))
          await Promise.resolve()
        },
      })
      await expect.poll(() => received, patiently).not.toEqual([])
      await consumer.disconnect()
      return received.join('')
    }
    expect(await deliveries(withKafkajs)).toEqual([0, 1, 0])
  },
  120_000,
)
