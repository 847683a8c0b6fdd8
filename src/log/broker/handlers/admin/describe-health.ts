/** Handles `describe-health`: collects the state of this broker's background duties, which `cluster/health/core` evaluates. */
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type BrokerHealth } from '../../../../protocol/core/api/health.ts'
import { restoreHealth } from '../../../../features/tiered-storage/core/health/backup-health.ts'
import { clockHealth } from '../../../../cluster/health/core/clock-health.ts'
import { diskHealth } from '../../../../cluster/health/core/disk-health.ts'
import { mirrorHealth } from '../../../../features/mirrors/core/health/mirror-health.ts'
import { queueHealth } from '../../../../features/queues/core/health/queue-health.ts'
import { replicaHealth } from '../../../../cluster/health/core/replica-health.ts'
import { scheduleHealth } from '../../../../features/queues/core/health/schedule-health.ts'
import { uploadHealth } from '../../../../features/tiered-storage/core/health/upload-health.ts'
import { describeHang } from '../../../../runtime/disk-hang.ts'
import { type HandlerDeps } from '../handler-deps.ts'
import { objectStoreOf } from './log-dirs.ts'
import { erasureHealth } from '../../../../cluster/health/core/erasure-health.ts'

export function describeHealth(deps: HandlerDeps): Outcome<BrokerHealth> {
  const { metadata, directories, backups, mirrors, schedules, tiers } = deps
  const scheduled = schedules.healthState()
  const image = metadata.current()
  const stores = directories.all().flatMap(({ path }) => objectStoreOf(deps, path) ?? [])
  const duties = [
    backups.health(),
    erasureHealth(deps.erasure.state()),
    uploadHealth(stores, tiers?.uploadLagMs() ?? 0),
    restoreHealth(image),
    mirrorHealth(image, mirrors.healthState()),
    scheduleHealth(image, scheduled),
    queueHealth(deps.shares.leader.orderedShares(), deps.jobRetention.symptoms()),
    deps.tables.manager.health(),
    replicaHealth(deps.identity.nodeId, deps.diverged.list(), deps.repairer.list()),
    clockHealth(deps.clocks.status()),
    diskHealth(deps.identity.nodeId, deps.io.hungOperations().map(describeHang)),
  ].filter((duty) => duty !== undefined)
  const certificate = deps.ports.listeners.firstExpiry?.()
  const problems = deps.ports.handshakes?.problems() ?? []
  const repairedRangeCount = deps.repairer.repairedCount()
  const restorePoint = backups.newestPoint()
  return {
    ok: true,
    value: {
      duties,
      ...(restorePoint && { restorePoint }),
      ...(certificate && { certificate }),
      ...(problems.length > 0 && { handshakes: { problems } }),
      ...(repairedRangeCount > 0 && { repairedRangeCount }),
    },
  }
}
