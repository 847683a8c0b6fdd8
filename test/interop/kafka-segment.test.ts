/**
 * Kafka's DumpLogSegments reads logs that Sluice exports as Kafka segments. Runs only in `npm run interop`.
 * CI checks the same format against bytes that Kafka wrote (`golden/`).
 */
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { run } from '../bench/child.ts'
import { fetchKafka } from '../bench/kafka/fetch.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

const lines = Array.from({ length: 2000 }, (_, index) => `k${index % 97}\tvalue ${index % 13}`)
const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
const topics = [
  ...codecs.map((codec) => ({ name: `sent-${codec}`, config: [], sent: codec, stored: codec })),
  ...codecs.map((codec) => ({
    name: `stored-${codec}`,
    config: ['--config', `compression.type=${codec}`],
    sent: codec === 'lz4' ? 'gzip' : 'lz4',
    stored: codec,
  })),
  {
    name: 'append-time',
    config: ['--config', 'message.timestamp.type=LogAppendTime'],
    sent: 'zstd',
    stored: 'zstd',
  },
]

test.skipIf(process.env['INTEROP'] !== 'all')(
  'Kafka’s DumpLogSegments reads exported logs in every codec, as produced and recompressed (only in `npm run interop`)',
  async () => {
    await using running = await startTemporaryCluster({ nodeCount: 1 })
    const target = await mkdtemp(join(tmpdir(), 'sluice-segments-'))
    const cli = async (args: readonly string[], input = ''): Promise<void> => {
      const result = await sluice([...args, '--bootstrap', running.bootstrap], { input })
      expect(result).toMatchObject({ status: 0 })
    }
    try {
      const files: string[] = []
      for (const { name, config, sent } of topics) {
        await cli(['topic', 'create', name, '--partitions', '1', ...config])
        const flags = ['--compression', sent, '--key-separator', '\t', '--header', 'trace=abc']
        await cli(['produce', name, ...flags], lines.join('\n'))
        const directory = join(target, `${name}-0`)
        await mkdir(directory)
        const data = join(running.dir, 'node-1', 'data')
        await cli(['log', 'dump', data, '--topic', name, '--kafka-segment', directory])
        files.push(join(directory, '00000000000000000000.log'))
      }
      const output = await dumpLogSegments(files)
      const sections = output.split('Dumping ').slice(1)
      expect(sections).toHaveLength(topics.length)
      for (const [index, { stored }] of topics.entries()) expectClean(sections[index] ?? '', stored)
    } finally {
      await rm(target, { recursive: true })
    }
  },
)

async function dumpLogSegments(files: readonly string[]): Promise<string> {
  const { classPath, clientLogging } = await fetchKafka()
  const java = [`-Dlog4j2.configurationFile=${clientLogging}`]
  const tool = ['-cp', classPath, 'org.apache.kafka.tools.DumpLogSegments']
  const flags = ['--deep-iteration', '--print-data-log', '--files', files.join(',')]
  const what = 'Kafka’s DumpLogSegments'
  return (await run('java', [...java, ...tool, ...flags], { limitSeconds: 100, what })).stdout
}

/** Expects every record to be present, and every batch to be valid and compressed with `codec`. */
function expectClean(section: string, codec: string): void {
  const records = section.split('\n').filter((line) => line.startsWith('| offset: '))
  expect(records).toHaveLength(lines.length)
  const [last] = records.slice(-1)
  expect(last).toMatch(/offset: 1999 .*headerKeys: \[trace\] key: k59 payload: value 10$/)
  const batches = section.split('\n').filter((line) => line.startsWith('baseOffset: '))
  expect(batches.length).toBeGreaterThan(0)
  for (const batch of batches) {
    expect(batch).toMatch(/isvalid: true/)
    expect(batch).toContain(`compresscodec: ${codec} `)
  }
  expect(section).not.toMatch(/non-consecutive|mismatch|Found timestamp mismatch/i)
}
