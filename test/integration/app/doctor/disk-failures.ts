/** The cases of `duty-failures.ts` for hung disks. */
import { type DutyCondition } from '../../../../src/protocol/core/api/health.ts'
import { hangDirectory } from '../../log/broker/hang-directory.ts'
import { type Failure } from './failure.ts'

export const diskFailures: Readonly<Record<DutyCondition<'disk-io'>, readonly Failure[]>> = {
  hung: ['/data', '/metadata'].map((path) => ({
    name: `${path} of the only node hangs`,
    alert: 'DiskHung',
    says: new RegExp(`on broker 1, \\w+ of ${path}\\S* has not returned for \\d+ s`),
    provoke: async ({ brokers }) => {
      hangDirectory(brokers.cluster, brokers.node(1), path, 60_000)
      await brokers.sleep(0)
    },
    repair: async ({ brokers }) => brokers.sleep(60_000),
  })),
}
