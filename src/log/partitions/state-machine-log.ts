/** Adapts a partition of an internal topic to the `ReplicaLog` on which its state machine runs (`log/state-machine`). */
import { offset, type Offset } from '../../base/id.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type ReplicaLog } from '../state-machine/replica-log.ts'
import { type Appender } from './appender.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { type Purgatory } from './purgatory.ts'
import { type StorageFailureHandler } from './storage-failure-handler.ts'

const readBytesMax = 1024 * 1024

export interface StateMachineLogDeps {
  readonly appender: Appender
  readonly purgatory: Purgatory
  readonly storage: StorageFailureHandler
}

export function stateMachineLog(deps: StateMachineLogDeps, hosted: HostedPartition): ReplicaLog {
  const { appender, purgatory, storage } = deps
  const { log, state, partition } = hosted
  const read = async (from: Offset, upTo: Offset): Promise<readonly Uint8Array[]> => {
    try {
      const query = { from, upTo, bytesMax: readBytesMax, verifiesBodies: true }
      return (await log.read(query)).slices
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      if (cause.code !== 'not-found') storage.readFailed(hosted, cause)
      return []
    }
  }
  return {
    partition,
    read,
    watch: (listener) => {
      const stop = purgatory.watch(hosted, () => {
        if (hosted.isDropped()) stop()
        listener()
      })
    },
    isDropped: () => hosted.isDropped(),
    startOffset: () => log.startOffset(),
    endOffset: () => log.endOffset(),
    highWatermark: () => offset(Math.min(state.highWatermark(), log.endOffset())),
    leadership: () => appender.leadership(hosted),
    canResumeFrom: (end, epoch) => {
      const wasTruncated = hosted.takeLowestTruncation() < end
      if (wasTruncated || end > log.endOffset() || end < log.startOffset()) return false
      return epoch === undefined || log.epochs().epochAt(offset(end - 1)) === epoch
    },
    retainTombstonesFrom: (replayedTo) => {
      hosted.replayedTo = replayedTo
    },
    tombstonesRetained: async () => {
      await hosted.compaction
    },
  }
}
