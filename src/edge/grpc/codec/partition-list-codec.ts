/** The responses to Produce, Fetch and ReplicaFetch consist of one entry per partition, in field 1. */
import { withItem } from '../../../base/short-list.ts'
import { intFieldsUpTo, type ReadFields } from './protobuf-reader.ts'
import { type WriteFields } from './protobuf-writer.ts'

export interface PartitionList<P> {
  readonly partitions: readonly P[]
}

const noInts = intFieldsUpTo(0)

/** Returns the writer of such a response, given the writer of an entry. */
export function partitionListWriter<P>(writeEntry: WriteFields<P>): WriteFields<PartitionList<P>> {
  return (writer, { partitions }) => {
    for (let index = 0, entry; (entry = partitions[index]) !== undefined; index++)
      writer.message(1, writeEntry, entry)
  }
}

/** Returns the reader of such a response, given the reader of an entry. */
export function partitionListReader<P>(readEntry: ReadFields<P>): ReadFields<PartitionList<P>> {
  return (reader) => {
    let partitions: P[] | undefined
    for (let field; (field = reader.next(noInts)) !== 0;)
      if (field === 1) partitions = withItem(partitions, reader.message(readEntry))
    return { partitions: partitions ?? [] }
  }
}

/** The records of an entry as a list of one view, or as an empty list. */
export function slicesOf(records: Uint8Array | undefined): readonly Uint8Array[] {
  return records === undefined || records.length === 0 ? [] : [records]
}
