/** `sluice consume --group`: prints the records of a topic as a member of a consumer group. */
import { once } from 'node:events'
import { type Isolation } from '../../../protocol/core/api/fetch.ts'
import { type PrintableRecord } from '../../operations/json-record.ts'
import { withClientInRack } from '../connect.ts'
import { CommandError } from '../../operations/failure.ts'
import { warnIfTimestamp } from './offsets.ts'
import { checkLogicalTypes, outputPrinter, schemaLines } from './record-format.ts'
import { type Shell } from '../shell.ts'
import { type CsvOptions } from './rows/row-options.ts'
import { requireTopic } from './topic-rules.ts'
import { escapeControlBytes } from '../terminal-escape.ts'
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
  const { isolation, countMax, writerFor, signal } = prepareOutput(options, shell)
  await withClientInRack(shell, options.rack, async (client) => {
    await requireTopic(client, topic, 'consume')
    const write = await writerFor({ client, topic })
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
        await write(record)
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
  readonly writerFor: (
    of: Omit<SchemaLinesDeps, 'shell'>,
  ) => Promise<(record: PrintableRecord) => Promise<void>>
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
  const print = outputPrinter(format, options)
  checkLogicalTypes(format, options)
  const { logicalTypes } = options
  const isEscaped = process.stdout.isTTY && options.raw !== true
  const countMax =
    options.max === undefined ? Infinity : parseInteger(options.max, { what: '--max' })
  shell.catchInterrupt()
  shell.abortOnClosedPipe()
  const { timeoutMs } = shell.options
  const timeout = timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs)
  const signal = timeout === undefined ? shell.signal : AbortSignal.any([shell.signal, timeout])
  const writerFor: MemberOutput['writerFor'] = async (of) => {
    const schemas = options.schemas
      ? await schemaLines(format, { ...of, shell, logicalTypes })
      : undefined
    return async (record) => {
      if (schemas?.needsSchemas(record) === true) await schemas.loadSchemas(record)
      const printed = print(record, schemas)
      if (printed === undefined) return
      const bytes = isEscaped ? escapeControlBytes(printed) : printed
      if (!process.stdout.write(Buffer.concat([bytes, Buffer.from('\n')]))) {
        await once(process.stdout, 'drain')
      }
    }
  }
  return { isolation, countMax, writerFor, signal }
}
