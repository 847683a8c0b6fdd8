/**
 * The messages from a crash worker to the driver, over a pipe that outlives the worker. A message is written with a
 * blocking call before the disk is touched. Therefore everything on disk has been reported, and every reported
 * acknowledgement was really given.
 */
import { writeSync } from 'node:fs'
import { type Readable } from 'node:stream'
import v8 from 'node:v8'
import { type DirectoryReport } from '../../src/protocol/core/api/register-broker.ts'
import { type FlushMode } from '../../src/log/storage/log-policy.ts'
import { type MarkedEnd } from '../../src/log/storage/log-query.ts'
import { type RecoveredLog, type LogModel } from '../sim/scenarios/storage/log-model.ts'

/** An operation on a log, or its acknowledgement, as a call on the log's model. */
export type ModelEvent =
  | { readonly type: 'presence'; readonly presence: LogModel['presence'] }
  | { readonly type: 'flush'; readonly flush: FlushMode }
  | { readonly type: 'begin' | 'answered' | 'newest' }
  | {
      readonly type: 'append'
      readonly base: number
      readonly next: number
      readonly bytes: Uint8Array
    }
  | { readonly type: 'known'; readonly isModeKnown: boolean }
  | { readonly type: 'acknowledged'; readonly end: number }
  | { readonly type: 'cut' | 'restart' | 'start' | 'offered'; readonly offset: number }

export type Message =
  | {
      readonly type: 'opened'
      readonly report: DirectoryReport
      readonly markedEnd: MarkedEnd | undefined
      /** Indexed by log. An entry is undefined if the directory does not contain that log. */
      readonly logs: readonly (RecoveredLog | undefined)[]
      readonly lastEpochs: readonly (number | undefined)[]
      readonly flushes: readonly (FlushMode | undefined)[]
    }
  | { readonly type: 'event'; readonly log: number; readonly event: ModelEvent }
  | { readonly type: 'did'; readonly what: string }
  | { readonly type: 'violated'; readonly message: string }
  | { readonly type: 'closed' }
  /** The directory could not be opened or read, because of a `StorageFault`. */
  | { readonly type: 'failed'; readonly message: string }

/** The first line on a worker's standard input. The commands `go` and `stop` follow. */
export interface WorkerConfig {
  readonly path: string
  readonly seed: string
  readonly cycle: number
  /** Changes after each power loss. */
  readonly bootId: string
  /** The logs may have earlier flush modes than `flushes`. The driver adopts those, so the worker must too. */
  readonly isHotCopy: boolean
  /** The worker kills itself between the journal write and a direct write of one group (`tear-group.ts`). */
  readonly tearsGroup: boolean
  /** The error of the wall clock. */
  readonly clockOffsetMs: number
  /** If a fault is planned, the path that the shim creates when it fails a call. */
  readonly faultMarker: string | undefined
  /** Each log's flush mode according to the driver's model. The workload can change it. */
  readonly flushes: readonly FlushMode[]
  /** The offset up to which each log was offered to compaction, or null if the log is not compacted. */
  readonly compactedTo: readonly (number | null)[]
}

const lengthBytes = 4

/** Writes a message synchronously, so that it is in the pipe on return. */
export function writeMessage(pipe: number, message: Message): void {
  const body = v8.serialize(message)
  const framed = Buffer.alloc(lengthBytes + body.length)
  framed.writeUInt32LE(body.length)
  body.copy(framed, lengthBytes)
  for (let at = 0; at < framed.length;) at += writeSync(pipe, framed, at)
}

/** Reads a worker's messages until the pipe closes. An incomplete last message is ignored. */
export async function readMessages(
  pipe: Readable,
  receive: (message: Message) => void,
): Promise<void> {
  let rest: Buffer = Buffer.alloc(0)
  for await (const chunk of pipe as AsyncIterable<Buffer>) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    let at = 0
    while (at + lengthBytes <= rest.length) {
      const end = at + lengthBytes + rest.readUInt32LE(at)
      if (end > rest.length) break
      receive(v8.deserialize(rest.subarray(at + lengthBytes, end)) as Message)
      at = end
    }
    rest = rest.subarray(at)
  }
}
