/** The responses to Produce, Fetch and ReplicaFetch consist of one entry per partition, in field 1. */
import { intFieldsUpTo, type ReadFields } from './protobuf-reader.ts'
import { type WriteFields } from './protobuf-writer.ts'

export interface PartitionList<P> {
  readonly partitions: readonly P[]
}

const noInts = intFieldsUpTo(0)

/** Returns the writer of such a response, given the writer of an entry. */
export function partitionListWriter<P>(writeEntry: WriteFields<P>): WriteFields<PartitionList<P>> {
  return (writer, { partitions }) => {
    for (const entry of partitions) writer.message(1, writeEntry, entry)
  }
}

/** Returns the reader of such a response, given the reader of an entry. */
export function partitionListReader<P>(readEntry: ReadFields<P>): ReadFields<PartitionList<P>> {
  return (reader) => {
    const partitions: P[] = []
    for (let field; (field = reader.next(noInts)) !== 0;)
      if (field === 1) partitions.push(reader.message(readEntry))
    return { partitions }
  }
}

/** The records of an entry as a list of one view, or as an empty list. */
export function slicesOf(records: Uint8Array | undefined): readonly Uint8Array[] {
  return records === undefined || records.length === 0 ? [] : [records]
}
