/**
 * Migrates from Apache Kafka to Sluice and back, as `docs/migrate/from-kafka.md` describes, and runs Kafka Connect on
 * Sluice. Runs only in `npm run interop`, which downloads Kafka. Needs a JDK and Maven.
 */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { writeProperties } from '../../src/config/properties.ts'
import { KafkaCluster } from '../bench/kafka/kafka-cluster.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { freePort } from '../processes/free-port.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { startJava } from './java-process.ts'

const polling = { timeout: 300_000, interval: 500 }
const limitMs = 900_000

describe.skipIf(process.env['INTEROP'] !== 'all')('with Apache Kafka', () => {
  let kafka: KafkaCluster
  let cluster: TemporaryCluster

  beforeAll(async () => {
    const few = ['offsets.topic.num.partitions=2', 'transaction.state.log.num.partitions=2']
    cluster = await startTemporaryCluster({ nodeCount: 1, set: few })
    kafka = await KafkaCluster.start(1)
  }, limitMs)

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]()
    await kafka.close()
  })

  const run = async (words: readonly string[], input = ''): Promise<CommandResult> =>
    sluice([...words, '--bootstrap', cluster.bootstrap], { input, limitMs })

  function fileWith(name: string, properties: Readonly<Record<string, string>>): string {
    const path = join(cluster.dir, name)
    writeFileSync(path, writeProperties(properties))
    return path
  }

  test(
    'producers, a consumer group and a Kafka Streams application resume on Sluice with only a new bootstrap address',
    { timeout: limitMs },
    async () => {
      using programs = await startJava([
        new URL('MigratingClients.java', import.meta.url).pathname,
        cluster.dir,
      ])
      const round = async (address: string, first: number): Promise<void> => {
        const countBefore = programs.stdout().length
        programs.child.stdin.write(`${address}\n`)
        await expect.poll(() => programs.stdout().slice(countBefore), polling).toMatch(/\n$/)
        const counts = `[${Array.from({ length: 20 }, (_, index) => first + index).join(', ')}]`
        expect(programs.stdout().slice(countBefore)).toBe(
          `counts {milk=${counts}, sugar=${counts}, tea=${counts}}\n`,
        )
      }
      await round(kafka.bootstrap, 1)
      const doctor = await run(['doctor', 'migrate', '--from', kafka.bootstrap])
      expect([doctor.status, doctor.stdout]).toEqual([
        0,
        expect.stringContaining('4 topics with 8 partitions'),
      ])
      const started = await run([
        'mirror',
        'start',
        '--from',
        kafka.bootstrap,
        '--topics',
        'lines,counts,word-count-.*',
      ])
      expect([started.status, started.stderr]).toEqual([
        0,
        expect.stringMatching(/^Mirror topics are read-only/),
      ])
      await round(kafka.bootstrap, 21)
      expect((await run(['mirror', 'promote'])).stdout).toContain('Nothing was left behind')
      await round(cluster.bootstrap, 41)
    },
  )

  test(
    'MirrorMaker 2 mirrors a topic back to Kafka, with its settings and group offsets',
    { timeout: limitMs },
    async () => {
      await run([
        'topic',
        'create',
        'returns',
        '--partitions',
        '1',
        '--config',
        'retention.ms=123456789',
      ])
      await run(['produce', 'returns'], 'first\n')
      const factors = [
        '',
        'checkpoints.topic.',
        'heartbeats.topic.',
        'offset-syncs.topic.',
        'offset.storage.',
        'status.storage.',
        'config.storage.',
      ]
      using maker = await startJava([
        'org.apache.kafka.connect.mirror.MirrorMaker',
        fileWith('mm2.properties', {
          clusters: 'sluice, kafka',
          'sluice.bootstrap.servers': cluster.bootstrap,
          'kafka.bootstrap.servers': kafka.bootstrap,
          'sluice->kafka.enabled': 'true',
          'sluice->kafka.topics': 'returns',
          'replication.policy.class': 'org.apache.kafka.connect.mirror.IdentityReplicationPolicy',
          'sluice.consumer.isolation.level': 'read_committed',
          'sync.group.offsets.enabled': 'true',
          'offset.lag.max': '0',
          'emit.heartbeats.enabled': 'false',
          ...Object.fromEntries(
            ['sync.group.offsets', 'emit.checkpoints', 'refresh.groups'].map((what) => [
              `${what}.interval.seconds`,
              '2',
            ]),
          ),
          ...Object.fromEntries(factors.map((what) => [`${what}replication.factor`, '1'])),
          'offset.storage.partitions': '1',
          'status.storage.partitions': '1',
          'plugin.discovery': 'service_load',
        }),
      ])
      const admin = new Kafka({ brokers: [kafka.bootstrap], logLevel: logLevel.NOTHING }).admin()
      const end = async (): Promise<unknown> => (await admin.fetchTopicOffsets('returns'))[0]?.high
      await expect.poll(end, polling).toBe('1')
      await run(['produce', 'returns'], 'second\nthird\n')
      await run(['consume', 'returns', '--group', 'refunds', '--max', '3'])
      await expect.poll(end, polling).toBe('3')
      const position = async (): Promise<number> =>
        Number(
          (await admin.fetchOffsets({ groupId: 'refunds', topics: ['returns'] }))[0]?.partitions[0]
            ?.offset,
        )
      await expect.poll(position, polling).toBeGreaterThan(0)
      expect(await position()).toBeLessThanOrEqual(3)
      const resources = [{ type: 2, name: 'returns', configNames: ['retention.ms'] }]
      const described = await admin.describeConfigs({ resources, includeSynonyms: false })
      expect(described.resources[0]?.configEntries[0]?.configValue).toBe('123456789')
      expect(maker.child.exitCode).toBeNull()
      await admin.disconnect()
    },
  )

  test(
    'distributed Kafka Connect copies a file through a topic exactly once, across a connector stop',
    { timeout: limitMs },
    async () => {
      const url = `http://127.0.0.1:${await freePort()}`
      const [input, output] = [join(cluster.dir, 'in.txt'), join(cluster.dir, 'out.txt')]
      const converter = 'org.apache.kafka.connect.storage.StringConverter'
      const stores = ['config', 'offset', 'status'].flatMap(
        (what): readonly (readonly [string, string])[] => [
          [`${what}.storage.topic`, `connect-${what}`],
          [`${what}.storage.replication.factor`, '-1'],
        ],
      )
      using worker = await startJava([
        'org.apache.kafka.connect.cli.ConnectDistributed',
        fileWith('worker.properties', {
          'bootstrap.servers': cluster.bootstrap,
          'group.id': 'connect',
          listeners: url,
          'key.converter': converter,
          'value.converter': converter,
          'exactly.once.source.support': 'enabled',
          'plugin.discovery': 'service_load',
          ...Object.fromEntries(stores),
        }),
      ])
      const call = async (method: string, path: string, body?: object): Promise<string> => {
        const headers = { 'content-type': 'application/json' }
        const response = await fetch(`${url}/${path}`, {
          method,
          headers,
          ...(body && { body: JSON.stringify(body) }),
        })
        if (!response.ok) throw new Error(`${response.status}: ${await response.text()}`)
        return response.text()
      }
      const put = async (path: string, body?: object): Promise<void> => {
        await expect
          .poll(async () => call('PUT', `connectors/${path}`, body), polling)
          .toBeDefined()
      }
      const written = (): string => (existsSync(output) ? readFileSync(output, 'utf8') : '')
      writeFileSync(input, 'one\ntwo\n')
      await run(['topic', 'create', 'files', '--partitions', '1'])
      await put('in/config', { 'connector.class': 'FileStreamSource', file: input, topic: 'files' })
      await put('out/config', {
        'connector.class': 'FileStreamSink',
        file: output,
        topics: 'files',
      })
      await expect.poll(written, polling).toBe('one\ntwo\n')
      await expect
        .poll(async () => call('GET', 'connectors/in/offsets'), polling)
        .toContain('"position":8')
      await put('in/stop')
      await expect
        .poll(async () => call('GET', 'connectors/in/status'), polling)
        .toContain('STOPPED')
      appendFileSync(input, 'three\n')
      await put('in/resume')
      await expect.poll(written, polling).toBe('one\ntwo\nthree\n')
      expect(worker.child.exitCode).toBeNull()
    },
  )
})
