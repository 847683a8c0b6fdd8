/** The earlier names of exported types. Programs that use them keep compiling. */
import { type OffsetSpec } from '../../core/api/list-offsets.ts'
import { type DeadLetterRetryResult } from '../../engine/client/queue/admin/dead-letter-admin.ts'
import { type DeadLetterSelector } from '../../engine/client/queue/admin/dead-letter-selection.ts'
import { type MirrorSelector } from '../../engine/client/admin/mirror-admin.ts'
import {
  type NewReassignment,
  type ReassignmentResult,
} from '../../engine/client/admin/reassignment-admin.ts'
import { type UnresponsiveBroker } from '../../engine/client/cluster/request-all-brokers.ts'
import { type SluiceErrorDetails } from '../../engine/client/errors.ts'
import { type DelayedRecord } from '../../engine/client/records.ts'
import { type PartitionRef } from '../../engine/client/topic-handle.ts'

/** @deprecated Use `DeadLetterSelector`. */
export type DeadLetterChoice = DeadLetterSelector

/** @deprecated Use `DelayedRecord`. */
export type LaterRecord<K, V> = DelayedRecord<K, V>

/** @deprecated Use `MirrorSelector`. */
export type MirrorChoice = MirrorSelector

/** @deprecated Use `ReassignmentResult`. */
export type MovedPartition = ReassignmentResult

/** @deprecated Use `PartitionRef`. */
export type NamedPlace = PartitionRef

/** @deprecated Use `OffsetSpec`. */
export type OffsetQuestion = OffsetSpec

/** @deprecated Use `NewReassignment`. */
export type PartitionMove = NewReassignment

/** @deprecated Use `DeadLetterRetryResult`. */
export type RetriedLetters = DeadLetterRetryResult

/** @deprecated Use `UnresponsiveBroker`. */
export type SilentBroker = UnresponsiveBroker

/** @deprecated Use `SluiceErrorDetails`. */
export type SluiceErrorFacts = SluiceErrorDetails
