/** The cases of `duty-failures.ts` for wrong clocks. */
import { type DutyCondition } from '../../../../src/protocol/core/api/health.ts'
import { type Failure } from './failure.ts'

/** Sets the clock of node 2, and restarts these nodes. */
function setClock(aheadDays: number, restarted: readonly number[] = []): Failure['provoke'] {
  return async ({ brokers }) => {
    brokers.node(2).machine.wallSkewMs = aheadDays * 86_400_000 + brokers.node(1).machine.wallSkewMs
    for (const id of restarted) brokers.cluster.stop(brokers.node(id), 'kill')
    for (const id of restarted) brokers.cluster.start(brokers.node(id))
    await brokers.sleep(0)
  }
}

export const clockFailures: Readonly<Record<DutyCondition<'clocks'>, readonly Failure[]>> = {
  skewed: [
    {
      name: 'a node starts with a clock that is behind',
      alert: 'ClockSkewed',
      says: /by 30 days: node 2 is behind\./,
      brokerCount: 3,
      provoke: setClock(-30.5, [2]),
      repair: setClock(0),
    },
  ],
  unconfirmed: [
    {
      name: 'two nodes start with different clocks',
      alert: 'TimeUnconfirmed',
      says: /the clocks of nodes 1, 2 disagree/,
      brokerCount: 2,
      provoke: setClock(30, [1, 2]),
      repair: setClock(0),
    },
  ],
}
