/** Types for the input and output records of the `streams` scenario. */
import { type ResultTopic } from './planned-topology.ts'

/** A record with a string key and value. */
export interface TextRecord {
  readonly key: string
  readonly value: string
  readonly timestampMs: number
}

/** The records of one input topic, by partition. */
export type InputRecords = ReadonlyMap<number, readonly TextRecord[]>

/** The values written to each result topic for each key, in order. */
export type Results = ReadonlyMap<ResultTopic, ReadonlyMap<string, readonly string[]>>
