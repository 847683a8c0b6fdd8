/**
 * Decides a change of a schedule with `validateOnly`. It uses a separate round that is never appended, so it writes
 * nothing, and works before `__scheduled` exists.
 */
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import {
  unregisteredSchemaId,
  type ChangeScheduleRequest,
  type ChangeScheduleResponse,
} from '../../core/api/schedules.ts'
import { type Sender } from '../../core/schedule/entry.ts'
import { Round, type NameIndex } from '../../core/schedule/round.ts'
import { decideScheduleChange } from '../../core/schedule/schedule-change.ts'
import { type ClockReading } from '../../core/schedule/schedule-clock.ts'
import { Schedule } from '../../core/schedule/schedule.ts'
import { newEntryValidator, type ScheduleDeps } from './schedule-deps.ts'
import { type SchemaIds } from './schema-ids.ts'

interface DryRunState {
  readonly deps: ScheduleDeps
  readonly schemaIds: SchemaIds
  readonly now: ClockReading
  /** Undefined if `__scheduled` does not exist. */
  readonly index: (NameIndex & { readonly schedule: Schedule }) | undefined
}

/** Throws `StorageFault`. */
export function decideDryRun(
  { deps, schemaIds, now, index }: DryRunState,
  request: ChangeScheduleRequest,
  caller: Sender,
): Outcome<ChangeScheduleResponse> {
  const validator = newEntryValidator(deps, (subject) => {
    const ids = schemaIds.of(subject)
    return ids && new Set([...ids, unregisteredSchemaId])
  })
  const names = index ?? { idOf: () => undefined, read: () => undefined }
  const round = new Round(index?.schedule ?? new Schedule(), validator, now, names)
  return decideScheduleChange(round, request, caller, () => 0)
}
