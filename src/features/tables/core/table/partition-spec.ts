/** Iceberg's partition specs. Each partitioning has fixed IDs, so a table can change it and keep its earlier files. */
import { type Partitioning } from '../rows/partitioning.ts'
import { timestampFieldId } from '../schema.ts'

/** The index of a partitioning is its spec ID. */
export const partitionings: readonly Partitioning[] = ['none', 'hour', 'day', 'month']

export function specIdOf(partitioning: Partitioning): number {
  return partitionings.indexOf(partitioning)
}

/** Iceberg's partition field IDs start at 1000, and a table without any has the last ID 999. */
export function partitionFieldIdOf(partitioning: Partitioning): number {
  return 999 + specIdOf(partitioning)
}

interface PartitionField {
  readonly name: string
  readonly transform: string
  readonly 'source-id': number
  readonly 'field-id': number
}

export function partitionFieldsOf(partitioning: Partitioning): readonly PartitionField[] {
  if (partitioning === 'none') return []
  return [
    {
      name: `_kafka_timestamp_${partitioning}`,
      transform: partitioning,
      'source-id': timestampFieldId,
      'field-id': partitionFieldIdOf(partitioning),
    },
  ]
}
