/**
 * Stores and reads what a source captures. Each table is its own entry of the state topic, so that the progress of a
 * snapshot costs the same with one table as with a thousand.
 */
import { type ChangeFormat } from '../core/change-records.ts'
import { withSnapshot } from '../core/snapshot-tasks.ts'
import { type CapturedTable } from '../core/tables.ts'
import { type ProducerRecord } from '../../../app/sdk/index.ts'
import { entryRecord, parseEntry, partitionOfEntry } from './state-topic.ts'
import { stringOf, type TopicReader } from './topic-reader.ts'

/** It is stored before the slot is created, and so proves that the slot is this source's. */
export interface Capture {
  /** The server's system identifier and the database's OID. */
  readonly databaseId: string
  readonly format: ChangeFormat
  readonly tables: readonly CapturedTable[]
}

type Version1Table = Omit<
  CapturedTable,
  'generation' | 'startOffsets' | 'retiredLeafIds' | 'tasks'
> & {
  readonly isStale: boolean
  readonly sweepBefore: readonly number[] | null
}

const tablePrefix = 'table '

export function captureRecords(
  capture: Omit<Capture, 'tables'> | undefined,
  tables: readonly CapturedTable[],
): readonly ProducerRecord<string, string>[] {
  return [
    ...(capture === undefined ? [] : [entryRecord('capture', capture)]),
    ...tables.map((table) => ({
      ...entryRecord('capture', table),
      key: tablePrefix + table.topic,
    })),
  ]
}

export class CaptureReader {
  readonly #reader: TopicReader
  readonly #texts = new Map<string, string>()
  #end = 0
  #capture: Capture | undefined
  #isVersion1 = false

  /** `reader` is that of the source's state topic. */
  constructor(reader: TopicReader) {
    this.#reader = reader
  }

  get isVersion1(): boolean {
    return this.#isVersion1
  }

  /** It reads only what is new since the last call. */
  async read(): Promise<Capture | undefined> {
    const partition = partitionOfEntry('capture')
    const end = (await this.#reader.stableEnds())[partition] ?? 0
    if (end === this.#end) return this.#capture
    for await (const batch of this.#reader.batches(partition, this.#end))
      for (const { key, value } of batch) {
        const name = stringOf(key) ?? ''
        if (name === 'capture' || name.startsWith(tablePrefix))
          this.#texts.set(name, stringOf(value) ?? '')
      }
    this.#end = end
    const text = this.#texts.get('capture')
    if (text === undefined) return undefined
    const { tables, ...capture } = parseEntry('capture', text) as Omit<Capture, 'tables'> & {
      readonly tables?: readonly Version1Table[]
    }
    this.#isVersion1 = tables !== undefined
    const separate = [...this.#texts]
      .filter(([name]) => name !== 'capture')
      .map(([, table]) => parseEntry('capture', table) as CapturedTable)
    this.#capture = { ...capture, tables: tables?.map(upgraded) ?? separate }
    return this.#capture
  }
}

function upgraded({ isStale, sweepBefore, ...old }: Version1Table): CapturedTable {
  // Version 1 kept the partitions that were gone among `leafIds`.
  const leafIds = old.attachments?.map((one) => Number.parseInt(one, 10)) ?? old.leafIds
  const table = {
    ...old,
    leafIds,
    retiredLeafIds: old.leafIds.filter((id) => !leafIds.includes(id)),
    generation: 1,
    startOffsets: sweepBefore ?? Array.from({ length: old.partitionCount }, () => 0),
    tasks:
      sweepBefore === null
        ? []
        : [{ scope: null, leafIds: [], sweeps: true, startOffsets: sweepBefore }],
  }
  return isStale ? withSnapshot(table) : table
}
