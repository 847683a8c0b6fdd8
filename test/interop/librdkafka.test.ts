/**
 * Runs librdkafka's own tests against a three-node cluster. Confluent's clients for Python, Go, .NET and Node are built
 * on librdkafka. Runs only in `npm run interop`, which extracts the sources from Confluent's npm package and compiles
 * them once.
 */
import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { cache } from '../bench/kafka/fetch.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { isInstalled, outputOf } from './external-programs.ts'

const isEnabled =
  process.env['INTEROP'] === 'all' && ['make', 'g++'].every((one) => isInstalled(one, '--version'))

/** This version of the npm package contains librdkafka 2.16.0. */
const version = '1.11.1'
const directory = join(cache, `kafka-javascript-${version}`)
const sources = join(directory, 'package/deps/librdkafka')
const runner = join(sources, 'tests/test-runner')
const buildMs = 900_000

/**
 * The tests to run, by librdkafka's test number. None needs Kafka's scripts or connects to anything but the cluster.
 * The group tests run with both the classic and the consumer protocol.
 */
const recordTests = {
  '0011': 'batches and per-record errors',
  '0017': 'compression',
  '0054': 'offsets by timestamp',
  '0090': 'idempotence',
}
const groupTests = {
  '0030': 'commits',
  '0102': 'static members',
  '0103': 'transactions',
  '0129': 'aborted records',
}
/** A number may be followed by a substring that selects subtests by name. */
const shareGroupTests = {
  '0171 fetch_max_bytes': 'small fetch responses for share consumers',
  '0175': 'several share groups on a topic',
}

async function build(): Promise<void> {
  const run = async (cwd: string, program: string, ...args: readonly string[]): Promise<string> =>
    outputOf(program, args, { cwd, limitMs: buildMs })
  await mkdir(directory, { recursive: true })
  const pack = ['pack', '--silent', `@confluentinc/kafka-javascript@${version}`]
  await run(directory, 'tar', '-xzf', (await run(directory, 'npm', ...pack)).trim())
  const without = ['optimization', 'debug-symbols', 'curl', 'zstd', 'gssapi', 'lz4-ext', 'ssl']
  await run(sources, './configure', '--no-download', ...without.map((part) => `--disable-${part}`))
  const jobs = `-j${availableParallelism()}`
  await run(sources, 'make', jobs, 'libs')
  await run(sources, 'make', jobs, '-C', 'tests', 'test-runner')
}

describe.skipIf(!isEnabled)(
  'librdkafka (only in `npm run interop`; skipped without make and g++)',
  () => {
    let cluster: TemporaryCluster

    beforeAll(async () => {
      if (!existsSync(runner)) await build()
      const set = [
        ...['auto.create.topics.enable=true', 'num.partitions=4'],
        'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users=User:ANONYMOUS',
      ]
      cluster = await startTemporaryCluster({ set })
      const settings = `bootstrap.servers=${cluster.bootstrap}\ntest.timeout.multiplier=2\n`
      await writeFile(join(cluster.dir, 'test.conf'), settings)
    }, 3 * buildMs)

    afterAll(async () => {
      await cluster[Symbol.asyncDispose]()
    })

    const rowsOf = (protocol: string, tests: Readonly<Record<string, string>>): string[][] =>
      Object.entries(tests).map(([number, what]) => [number, what, protocol])

    async function passes(name = '', _what = '', protocol = ''): Promise<void> {
      const [number = '', subtests = ''] = name.split(' ')
      const libraries = `${join(sources, 'src')}:${join(sources, 'src-cpp')}`
      const variables = [
        ...[`LD_LIBRARY_PATH=${libraries}`, `DYLD_LIBRARY_PATH=${libraries}`, 'TEST_LEVEL=1'],
        ...[
          `TESTS=${number}`,
          ...(subtests === '' ? [] : [`SUBTESTS=${subtests}`]),
          `TEST_CONSUMER_GROUP_PROTOCOL=${protocol}`,
          'TEST_KAFKA_VERSION=4.4.0',
        ],
      ]
      // -L skips tests that start their own brokers. The runner reads test.conf from its working directory.
      const options = { cwd: cluster.dir, limitMs: 450_000 }
      const printed = await outputOf('env', [...variables, runner, '-L', '-p1'], options)
      expect(printed).toMatch(new RegExp(` ${number}_\\w+ +\\| +PASSED`))
    }

    const title = '%s: %s, with group.protocol=%s'
    const patterns = { '0033': 'subscriptions by pattern' }

    test.concurrent.each([
      ...rowsOf('classic', { ...recordTests, ...groupTests, ...patterns }),
      // With the classic protocol, 0081 waits more than six minutes for its groups.
      ...rowsOf('consumer', { ...groupTests, ...shareGroupTests, '0081': 'administration' }),
    ])(title, passes)

    // Not concurrent, because the patterns of one run would match the topics of the other.
    test.each(rowsOf('consumer', patterns))(title, passes)
  },
)
