/** Handles `describe-health`: collects the state of this broker's background duties, which `cluster/health/core` and the features evaluate. */
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type BrokerHealth, dutyConditions } from '../../../../protocol/core/api/health.ts'
import { clockHealth } from '../../../../cluster/health/core/clock-health.ts'
import { diskHealth } from '../../../../cluster/health/core/disk-health.ts'
import { replicaHealth } from '../../../../cluster/health/core/replica-health.ts'
import { describeHang } from '../../../../runtime/disk-hang.ts'
import { type HandlerDeps } from '../handler-deps.ts'
import { erasureHealth } from '../../../../cluster/health/core/erasure-health.ts'

const dutyOrder = Object.keys(dutyConditions)

export function describeHealth(deps: HandlerDeps): Outcome<BrokerHealth> {
  const reports = deps.services.all.flatMap((service) => service.health?.() ?? [])
  const duties = [
    ...reports.flatMap((report) => report.duties),
    erasureHealth(deps.erasure.state()),
    replicaHealth(deps.identity.nodeId, deps.diverged.list(), deps.repairer.list()),
    clockHealth(deps.clocks.status()),
    diskHealth(deps.identity.nodeId, deps.io.hungOperations().map(describeHang)),
  ].filter((duty) => duty !== undefined)
  const certificate = deps.ports.listeners.firstExpiry?.()
  const problems = deps.ports.handshakes?.problems() ?? []
  const repairedRangeCount = deps.repairer.repairedCount()
  return {
    ok: true,
    value: {
      ...reports.reduce((all, report) => ({ ...all, ...report }), {}),
      duties: duties.toSorted(
        (one, other) => dutyOrder.indexOf(one.duty) - dutyOrder.indexOf(other.duty),
      ),
      ...(certificate && { certificate }),
      ...(problems.length > 0 && { handshakes: { problems } }),
      ...(repairedRangeCount > 0 && { repairedRangeCount }),
    },
  }
}
