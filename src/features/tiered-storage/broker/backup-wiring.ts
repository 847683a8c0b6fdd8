/** Connects a broker's partitions and coordinators to whole-cluster backups, which may not import them. */
import { type GroupCoordinator } from '../../../log/coordinators/group-coordinator.ts'
import { type TransactionCoordinator } from '../../../log/coordinators/transaction-coordinator.ts'
import { BackupManager } from './backup/backup-manager.ts'
import { type BrokerDeps } from '../../../log/broker/broker-deps.ts'
import { isHighWatermarkCurrent } from '../../../log/broker/handlers/leader-checks.ts'
import { type ShareCoordinator } from '../../queues/broker/share/share-coordinator.ts'
import { alterCluster } from '../../../log/broker/wiring.ts'

interface Coordinators {
  readonly groups: GroupCoordinator
  readonly transactions: TransactionCoordinator
  readonly shares: ShareCoordinator
}

export function createBackups(
  deps: BrokerDeps,
  { groups, transactions, shares }: Coordinators,
): BackupManager {
  const { ports, time, nodeConfig, background, metadata } = deps
  return new BackupManager({
    ports,
    time,
    nodeConfig,
    background,
    metadata,
    clusterId: deps.identity.clusterId,
    marks: deps.marks,
    store: deps.tiers?.store(),
    hosted: () => deps.partitions.all(),
    isServing: () => deps.registrationState.isServing(),
    confirmConfigs: async () => deps.freshness.confirm(),
    isHighWatermarkCurrent,
    confirmLeadership: async (hosted, deadlineAtMs) => {
      const confirm = deps.appender.leadership(hosted)?.confirmLeadership
      return confirm !== undefined && (await confirm(deadlineAtMs)) === undefined
    },
    pauseCommits: (durationMsMax) => {
      const pause = transactions.pauseCommits(durationMsMax)
      return {
        drain: async (partitions, isSkipped) => {
          const drains = partitions.map(async (partition) =>
            transactions.drain(partition, pause, isSkipped),
          )
          return (await Promise.all(drains)).every(Boolean)
        },
        end: () => pause.end(),
      }
    },
    readOffsets: async (partition, deadlineAtMs) => groups.shardPositions(partition, deadlineAtMs),
    readShares: async (partition, deadlineAtMs) => shares.states(partition, deadlineAtMs),
    alterCluster: async (key, value) => alterCluster(deps.adminConnection, [[key, value]]),
    callBroker: async (to, request, timeoutMs) => {
      const call = { api: 'backup-step', request } as const
      return deps.peerConnections.request(to, call, { timeoutMs, signal: background.signal })
    },
  })
}
