/** `sluice log …`: dumps and verifies log directories. The node may be running. */
import { type Command } from 'commander'
import { type DumpedRow } from '../../../inspect/dump-log-directory.ts'
import { exitStatus } from '../../../operations/failure.ts'
import { Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'

const metadataOption = [
  '--metadata <path>',
  'metadata log directory, used to resolve topic names (default: metadata/ next to PATH)',
] as const

export function addCommand(program: Command): void {
  const log = program
    .command('log')
    .description('Dump or verify a log directory.')
    .addHelpText(
      'after',
      '\nExamples:\n  sluice log verify .sluice/cluster/node-1/data\n  sluice log dump .sluice/cluster/node-1/data --json\n' +
        '  sluice log dump .sluice/cluster/node-1/data --topic orders --partition 2 --kafka-segment out/',
    )
  log
    .command('dump <path>')
    .description('Print the segment table (logs, tails, segments, extents), reading from a copy')
    .option(
      '--kafka-segment <file>',
      'export one log as an Apache Kafka segment; in a directory, the file gets its Kafka name',
    )
    .option('--topic <topic>', 'only this topic, by name or ID', undefined)
    .option('--partition <number>', 'only this partition (default: all, or 0 with --kafka-segment)')
    .option(...metadataOption)
    .action(async (path: string, options: DumpOptions, command: Command) => {
      const shell = Shell.of(command)
      if (options.kafkaSegment === undefined) await dumpRows(shell, path, options)
      else await dumpSegment(shell, path, { ...options, target: options.kafkaSegment })
    })
  log
    .command('verify <path>')
    .description(
      'Verify all rows, files and batches, including those of additional broker processes; exit status 1 on errors',
    )
    .option(...metadataOption)
    .action(async (path: string, { metadata }: DumpOptions, command: Command) => {
      await verify(Shell.of(command), path, metadata)
    })
}

interface DumpOptions {
  readonly kafkaSegment?: string
  readonly topic?: string
  readonly partition?: string
  readonly metadata?: string
}

async function dumpRows(shell: Shell, path: string, options: DumpOptions): Promise<void> {
  const [{ dumpLogDirectory }, { metadataBeside, topicNamesIn }] = await Promise.all([
    import('../../../inspect/dump-log-directory.ts'),
    import('../../../inspect/topic-names.ts'),
  ])
  const metadata = options.metadata ?? metadataBeside(path)
  const rows = await selectRows(path, await dumpLogDirectory(path), { ...options, metadata })
  const names = await topicNamesIn(metadata).catch(() => new Map<string, string>()) // fall back to topic IDs
  for (const { row, ...rest } of rows) {
    const topic = names.get(String(rest['topicId']))
    const fields = topic === undefined ? rest : { topic, ...rest }
    const text = Object.entries(fields).flatMap(([key, value]) =>
      value === undefined ? [] : `${key}=${JSON.stringify(value)}`,
    )
    shell.printResult({ row, ...fields }, `${row.padEnd(10)} ${text.join(' ')}`)
  }
}

/** The rows of the logs that --topic and --partition select, or all rows. */
async function selectRows(
  path: string,
  rows: readonly DumpedRow[],
  { topic, partition, metadata }: DumpOptions & { readonly metadata: string },
): Promise<readonly DumpedRow[]> {
  if (topic === undefined && partition === undefined) return rows
  const { selectLogs } = await import('../../../inspect/select-logs.ts')
  const index =
    partition === undefined ? undefined : parseInteger(partition, { what: '--partition' })
  const logs = await selectLogs(metadata, rows, { topic, partition: index })
  if (logs.length === 0)
    throw new Error(`${path} has no such log. To list its logs: sluice log dump ${path}`)
  const logIds = new Set(logs.map(({ logId }) => logId))
  return rows.filter(({ logId }) => logIds.has(logId))
}

async function verify(shell: Shell, path: string, metadata?: string): Promise<void> {
  const { verifyLogDirectory } = await import('../../../inspect/verify-log-directory.ts')
  const progress = (doneBytes: number, allBytes: number): void => {
    shell.progress(`${(doneBytes / 1e6).toFixed(0)} of ${(allBytes / 1e6).toFixed(0)} MB`)
  }
  const verified = await verifyLogDirectory(path, progress, metadata)
  shell.endProgress()
  const { logCount, extentCount, bytes, journalGroupCount, findings, additionalDirectories } =
    verified
  const lines = findings.map(({ what, name, problem }) => `${what} ${name}: ${problem}`)
  const outcome = findings.length === 0 ? 'no problems found' : `problems found: ${findings.length}`
  const counts = `${logCount} logs, ${extentCount} extents, ${bytes} bytes, ${journalGroupCount} groups in the journal`
  const additional =
    additionalDirectories.length === 0 ? '' : `, with ${additionalDirectories.join(', ')}`
  const sum = `${counts}${additional}: ${outcome}`
  shell.printResult(verified, [...lines, sum].join('\n'))
  if (findings.length > 0) process.exitCode = exitStatus.failed
}

async function dumpSegment(
  shell: Shell,
  path: string,
  options: DumpOptions & { readonly target: string },
): Promise<void> {
  const { writeKafkaSegment } = await import('../../../inspect/write-kafka-segment.ts')
  const { topic, target, partition } = options
  const written = await writeKafkaSegment({
    path,
    target,
    metadata: options.metadata,
    ...(topic !== undefined && { topic }),
    ...(partition !== undefined && {
      partition: parseInteger(partition, { what: '--partition' }),
    }),
  })
  const { file, startOffset, endOffset, batches, bytes } = written
  const what = `${batches} batches, ${bytes} bytes, offsets ${startOffset} to ${endOffset} (exclusive)`
  shell.printResult(written, `${file}: ${what}`)
}
