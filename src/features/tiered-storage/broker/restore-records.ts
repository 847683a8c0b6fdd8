/**
 * Appends records from a backup to a locally led partition, and completes its restore. `features/tiered-storage/restore` sends these
 * requests.
 */
import { concatBytes } from '../../../base/bytes.ts'
import { offset } from '../../../base/id.ts'
import { type Outcome, reject } from '../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import {
  type RestoreRecordsRequest,
  type RestoreRecordsResponse,
} from '../core/api/restore-records.ts'
import { validateImported } from '../../../protocol/core/record/imported-batches.ts'
import { type BrokerDeps } from '../../../log/broker/broker-deps.ts'
import { advanceLogStart } from '../../../log/broker/handlers/admin/delete-records.ts'
import { notHosted } from '../../../log/broker/handlers/leader-checks.ts'

export async function restoreRecords(
  deps: BrokerDeps,
  request: RestoreRecordsRequest,
  context: RequestContext,
): Promise<Outcome<RestoreRecordsResponse>> {
  const { appender, announcer } = deps
  const hosted = deps.partitions.find(request)
  if (hosted === undefined) return { ok: false, ...notHosted(deps, request) }
  const name = `${hosted.topicName}-${hosted.partition}`
  if (!hosted.isRestoring) return reject('POLICY_VIOLATION', `${name} is not being restored`)
  const rejection = appender.checkReady(hosted)
  const leader = hosted.state.leader()
  if (rejection !== undefined || leader === undefined)
    return rejection ?? reject('NOT_LEADER_OR_FOLLOWER', `${name} is not led by this broker`)
  if (!leader.hasEnoughInSync())
    return reject('NOT_ENOUGH_REPLICAS', `${name} has too few in-sync replicas`)
  const { log } = hosted
  if (log.endOffset() < request.reached)
    return reject(
      'OFFSET_OUT_OF_RANGE',
      `${name} has lost the records after offset ${log.endOffset()}`,
    )
  // Copy the bytes, because the log stamps and retains them.
  const checked = validateImported(concatBytes(request.records), log.endOffset())
  if (!checked.ok) return reject('INVALID_RECORD', `${name}: ${checked.message}`)
  let appended = { leaderEpoch: leader.registration().leaderEpoch, endOffset: log.endOffset() }
  if (checked.batches.length > 0)
    appended = appender.appendImported(hosted, leader, checked.batches)
  const importedEnd = appended.endOffset
  // Append nothing more if the log rejected the batches. An empty log has no producers to reset.
  if (request.finalStart !== undefined && log.endOffset() === importedEnd && importedEnd > 0)
    appended = appender.finishImport(hosted, leader)
  announcer.partitionChanged(hosted)
  announcer.flush()
  const isCommitted = await appender.awaitCommit(hosted, appended, context.deadlineAtMs)
  if (!isCommitted || hosted.state.leader() !== leader)
    return reject('UNKNOWN_OUTCOME', `${name}: appended, but not confirmed as committed`)
  const start = offset(Math.min(request.finalStart ?? 0, importedEnd))
  const error =
    start > 0 ? await advanceLogStart(deps, hosted, { start, until: context }) : undefined
  return error === undefined
    ? { ok: true, value: { endOffset: appended.endOffset } }
    : { ok: false, ...error }
}
