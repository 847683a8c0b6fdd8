/** `sluice consume --group`: prints the records of a topic as a member of a consumer group. */
import { type Isolation } from '../../../protocol/core/api/fetch.ts'
import { withClientInRack } from '../connect.ts'
import { CommandError } from '../../operations/failure.ts'
import { warnIfTimestamp } from './offsets.ts'
import { checkLogicalTypes, outputPrinter, schemaLines } from './record-format.ts'
import { type Shell } from '../shell.ts'
import { type CsvOptions } from './rows/row-options.ts'
import { requireTopic } from './topic-rules.ts'
import { RecordOutput } from './record-output.ts'
import { parseInteger } from '../../operations/integers.ts'
import { parsePosition } from '../../operations/positions.ts'
import { type SchemaLinesDeps } from './schema-lines.ts'

/** The options of `sluice consume --group`. `until` and `partition` are listed only so that they can be rejected. */
export interface MemberOptions extends CsvOptions {
  readonly group: string
  readonly rack?: string
  readonly from?: string
  readonly until?: string
  readonly max?: string
  readonly partition?: string
  readonly format?: string
  readonly raw?: boolean
  readonly schemas: boolean
  readonly logicalTypes?: boolean
  readonly isolation: string
}

/**
 * Prints records until Ctrl-C, `--max` or `--timeout`, then commits and leaves the group. A record counts as processed
 * once it is printed.
 */
export async function consumeAsMember(
  topic: string,
  options: MemberOptions,
  shell: Shell,
): Promise<void> {
  const position = parsePosition(options.from ?? 'earliest', '--from')
  warnIfTimestamp(shell, position, '--from')
  if (typeof position === 'object' && 'beforeEnd' in position) {
    throw new CommandError(
      'USAGE',
      '--from takes earliest, latest, an offset or a time with --group.',
    )
  }
  const { isolation, countMax, openOutput, signal } = prepareOutput(options, shell)
  await withClientInRack(shell, options.rack, async (client) => {
    await requireTopic(client, topic, 'consume')
    const output = await openOutput({ client, topic })
    const consumer = client.consumer({
      group: options.group,
      from: position,
      isolation,
      onEvent: ({ type, partitions, cause }) => {
        if (consumer.isClosed) return // the command is exiting, so this event is expected
        const names = partitions.map((one) => `${one.topic}-${one.partition}`).join(', ')
        shell.note(`${type}: ${names}. ${cause}`)
      },
    })
    let count = 0
    try {
      if (countMax === 0) return
      for await (const record of consumer.subscribe(topic, { signal })) {
        await output.print(record)
        record.done()
        count += 1
        if (count >= countMax) return
      }
    } catch (cause) {
      if (!signal.aborted) throw cause
      if (shell.signal.aborted) process.exitCode = shell.endedStatus
    } finally {
      await consumer.close()
    }
  })
}

/** The output and stop conditions that consumer groups and share groups have in common. */
interface MemberOutput {
  readonly isolation: Isolation
  readonly countMax: number
  readonly openOutput: (of: Omit<SchemaLinesDeps, 'shell'>) => Promise<RecordOutput>
  /** Aborted by Ctrl-C, or when --timeout expires. */
  readonly signal: AbortSignal
}

/** Validates the options that both group types share, and installs the Ctrl-C handler. */
export function prepareOutput(options: MemberOptions, shell: Shell): MemberOutput {
  for (const name of ['until', 'partition'] as const) {
    if (options[name] === undefined) continue
    const message = `--${name} cannot be used with --group, because the group assigns the partitions.`
    throw new CommandError('USAGE', message)
  }
  const { isolation } = options
  if (isolation !== 'committed' && isolation !== 'uncommitted') {
    throw new CommandError(
      'USAGE',
      `--isolation takes committed or uncommitted, not '${isolation}'.`,
    )
  }
  const format = options.format ?? (shell.options.json ? 'json' : 'value')
  const output = new RecordOutput(outputPrinter(format, options), options)
  checkLogicalTypes(format, options)
  const { logicalTypes } = options
  const countMax =
    options.max === undefined ? Infinity : parseInteger(options.max, { what: '--max' })
  shell.catchInterrupt()
  shell.abortOnClosedPipe()
  const { timeoutMs } = shell.options
  const timeout = timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs)
  const signal = timeout === undefined ? shell.signal : AbortSignal.any([shell.signal, timeout])
  const openOutput: MemberOutput['openOutput'] = async (of) => {
    if (options.schemas) output.schemas = await schemaLines(format, { ...of, shell, logicalTypes })
    return output
  }
  return { isolation, countMax, openOutput, signal }
}
