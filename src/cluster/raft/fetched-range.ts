/**
 * Extracts what the Raft state machine needs from metadata log batches: offsets, epochs and voter sets. Used to
 * validate and describe fetched batches, and to scan the local log at startup.
 */
import { concatBytes, MalformedBytesError } from '../../base/bytes.ts'
import { type Epoch, type Offset } from '../../base/id.ts'
import { type FetchedRange } from './core/event.ts'
import { VoterSet, type VoterSetEntry } from './core/voter-set.ts'
import {
  baseOffset,
  batchBytes,
  forEachBatch,
  isControl,
  leaderEpoch,
  nextOffset,
} from '../../protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../protocol/core/record/verify-batch.ts'
import { readRecords } from '../../protocol/core/record/batch-reader.ts'
import { decodeControlRecord } from '../../protocol/core/record/control-record.ts'
import { type EpochEntry } from '../../protocol/core/record/epoch-history.ts'
import { type PartitionLog } from '../../log/storage/partition-log.ts'

const scanBytesMax = 1024 * 1024

/** The batches of a fetch response: their description for the state machine, and their bytes. */
export interface FetchedBatches {
  readonly run: FetchedRange
  /** One element per epoch, made of complete batches, as `PartitionLog.append` requires. */
  readonly pieces: readonly Uint8Array[]
}

/** Describes fetched batches. Returns undefined if there are none, or an error message if they are invalid. */
export function describeFetched(
  slices: readonly Uint8Array[],
): FetchedBatches | string | undefined {
  const epochs: (EpochEntry & { readonly parts: Uint8Array[] })[] = []
  const voterSets: VoterSetEntry[] = []
  let end: Offset | undefined
  for (const slice of slices) {
    for (let at = 0; at < slice.length; at += batchBytes(slice, at)) {
      const problem = verifyBatch(slice, at)
      if (problem !== undefined) return problem
      const start = baseOffset(slice, at)
      if (end !== undefined && start !== end) return `a batch at ${start} after the end ${end}`
      end = nextOffset(slice, at)
      const epoch = leaderEpoch(slice, at)
      const last = epochs.at(-1)
      if (last !== undefined && epoch < last.epoch) return `epoch ${epoch} after ${last.epoch}`
      const part = slice.subarray(at, at + batchBytes(slice, at))
      if (last?.epoch === epoch) last.parts.push(part)
      else epochs.push({ epoch, startOffset: start, parts: [part] })
      const voters = votersIn(slice, at)
      if (typeof voters === 'string') return voters
      if (voters !== undefined) voterSets.push({ offset: start, voters })
    }
  }
  const [first] = epochs
  if (first === undefined || end === undefined) return undefined
  return {
    run: { baseOffset: first.startOffset, endOffset: end, epochs: epochs.map(entryOf), voterSets },
    pieces: epochs.map(({ parts }) => concatBytes(parts)),
  }
}

/** Reads every voter set in the local log from `start` on. */
export async function readVoterSets(
  log: PartitionLog,
  start: Offset,
): Promise<readonly VoterSetEntry[]> {
  const found: VoterSetEntry[] = []
  for (let from = start; from < log.endOffset();) {
    const { slices, nextOffset: next } = await log.read({ from, bytesMax: scanBytesMax })
    for (const slice of slices) {
      forEachBatch(slice, (at) => {
        const voters = votersIn(slice, at)
        if (typeof voters === 'object') found.push({ offset: baseOffset(slice, at), voters })
      })
    }
    if (next <= from) break
    from = next
  }
  return found
}

function entryOf({ epoch, startOffset }: { epoch: Epoch; startOffset: Offset }): EpochEntry {
  return { epoch, startOffset }
}

function votersIn(bytes: Uint8Array, at: number): VoterSet | string | undefined {
  if (!isControl(bytes, at)) return undefined
  try {
    for (const view of readRecords(bytes, at)) {
      const record = decodeControlRecord(view)
      if (record.type === 'voters') return new VoterSet(record.voters)
    }
    return undefined
  } catch (error) {
    if (error instanceof MalformedBytesError) return `a broken control record: ${error.message}`
    throw error
  }
}
