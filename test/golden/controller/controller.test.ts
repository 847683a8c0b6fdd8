/**
 * Runs each golden script in this directory against the controller, and compares the records and errors with the
 * recorded output. `REWRITE=1` updates the files.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { epoch, offset, partitionIndex, topicId } from '../../../src/base/id.ts'
import { type UncleanLog } from '../../../src/protocol/core/api/register-broker.ts'
import { type Outcome } from '../../../src/protocol/core/api/error-code.ts'
import { ControllerHarness } from './controller-harness.ts'
import { printPartition, printRecord } from './print.ts'

const directory = new URL('.', import.meta.url)

function play(script: string): string {
  const harness = new ControllerHarness()
  const blocks = script.split(/\n\n+/).filter((block) => block.trim() !== '')
  const played = blocks.map((block) => {
    const [head = ''] = block.split('\n----')
    const commands = head.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
    const lines = commands.flatMap((command) => run(harness, command))
    return `${head.trimEnd()}\n----\n${lines.length === 0 ? 'nothing' : lines.join('\n')}\n`
  })
  return played.join('\n')
}

function run(harness: ControllerHarness, command: string): readonly string[] {
  const [verb = '', subject = '', ...words] = command.split(' ')
  const options = new Map(words.map((word) => word.split('=') as [string, string | undefined]))
  if (verb === 'show') return [show(harness, subject)]
  const outcome = perform(harness, { verb, subject, options })
  const records = harness.records().map((record) => printRecord(harness.image(), record))
  return [...records, ...printOutcome(outcome)]
}

interface Command {
  readonly verb: string
  readonly subject: string
  readonly options: ReadonlyMap<string, string | undefined>
}

function perform(
  harness: ControllerHarness,
  { verb, subject, options }: Command,
): Outcome<unknown> {
  const id = Number(subject)
  const [topic = '', partition = '0'] = subject.split('-')
  switch (verb) {
    case 'register': {
      const directories = options.get('directories')?.split(',')
      return harness.register(id, {
        ...(directories !== undefined && { directories }),
        hasUnopenedDirectory: options.has('unopened'),
        ...textOption(options, 'rack'),
        uncleanLogs: uncleanLogs(harness, options.get('unclean')),
      })
    }
    case 'heartbeat':
      return harness.heartbeat(id, {
        fence: options.has('wants-fence'),
        shutdown: options.has('wants-shutdown'),
        ...(options.has('behind') && { applied: offset(0) }),
        offline: options.get('offline')?.split(',') ?? [],
      })
    case 'fence':
      return harness.fence(id)
    case 'up':
      harness.startBrokers(...subject.split(',').map(Number))
      return { ok: true, value: undefined }
    case 'create': {
      const { replicas, ...configs } = Object.fromEntries(options)
      const assignments = replicas?.split('/').map((ids) => ids.split(',').map(Number))
      return harness.create(topic, {
        ...(assignments !== undefined && { assignments }),
        configs: configs as Readonly<Record<string, string>>,
      })
    }
    case 'alter':
      return harness.alterIsr(topic, Number(partition), {
        isr: (options.get('isr') ?? '').split(',').map(Number),
      })
    case 'resign':
      return harness.alterIsr(topic, Number(partition), {
        resigns: true,
        ...(options.has('full') && { hasAll: true }),
      })
    case 'rebalance':
      return harness.rebalance()
    case 'configure': {
      const [[key, value] = ['', undefined]] = [...options]
      return harness.configure({ type: 'topic', name: subject }, key, value)
    }
    default:
      throw new Error(`no such command: ${verb}`)
  }
}

function textOption<K extends string>(
  options: ReadonlyMap<string, string | undefined>,
  key: K,
): Partial<Record<K, string>> {
  const value = options.get(key)
  return value === undefined ? {} : ({ [key]: value } as Partial<Record<K, string>>)
}

// Parses `partition:reason:lastEpoch:endOffset` entries separated by slashes, such as `t-0:interval:2:100`.
function uncleanLogs(harness: ControllerHarness, text: string | undefined): readonly UncleanLog[] {
  return (text ?? '')
    .split('/')
    .filter((item) => item !== '')
    .map((item) => {
      const [topicPartition = '', reason, lastEpoch, end] = item.split(':')
      const [name = '', partition] = topicPartition.split('-')
      return {
        topicId: harness.image().topicIds.get(name) ?? topicId('A'.repeat(22)),
        partition: partitionIndex(Number(partition)),
        reason: reason === 'corrupt' || reason === 'damaged' ? reason : 'interval',
        lastEpoch: epoch(Number(lastEpoch)),
        endOffset: offset(Number(end)),
      }
    })
}

function show(harness: ControllerHarness, topicPartition: string): string {
  const [topic = '', partition] = topicPartition.split('-')
  return printPartition(harness.partition(topic, Number(partition)))
}

function printOutcome(outcome: Outcome<unknown>): readonly string[] {
  if (!outcome.ok) return [`refused ${outcome.code}: ${outcome.message}`]
  const items = itemsOf(outcome.value)
  if (items === undefined) return []
  return items.flatMap(({ error }) =>
    error === undefined ? [] : [`refused ${error.code}: ${error.message}`],
  )
}

interface Item {
  readonly error?: { readonly code: string; readonly message: string }
}

function itemsOf(value: unknown): readonly Item[] | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  return Object.values(value).find((field): field is readonly Item[] => Array.isArray(field))
}

for (const file of readdirSync(directory).filter((name) => name.endsWith('.txt'))) {
  test(`golden controller/${file}`, () => {
    const path = new URL(file, directory)
    const want = readFileSync(path, 'utf8')
    const got = play(want)
    if (process.env['REWRITE'] === '1') writeFileSync(path, got)
    else expect(got).toBe(want)
  })
}
