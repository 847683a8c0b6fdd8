/** `sluice logdirs erase`: makes every broker erase its deleted records now, and names the replicas that did not. */
import { type Command } from 'commander'
import { summarizeNames } from '../../../../base/counted.ts'
import { CommandError, describeFailure, exitStatus } from '../../../operations/failure.ts'
import { parseInteger } from '../../../operations/integers.ts'
import {
  type BrokerDetail,
  type Client,
  type ClusterDetail,
  SluiceError,
} from '../../../sdk/index.ts'
import { withClient } from '../../connect.ts'
import { Shell } from '../../shell.ts'

interface BrokerErasure {
  readonly broker: number
  readonly isErased: boolean
  readonly error?: { readonly code: string; readonly message: string }
  /** The replicas of a broker that may still have deleted records. */
  readonly replicas?: readonly string[]
}

export async function erase(
  options: { readonly broker?: string },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const only =
    options.broker === undefined ? undefined : parseInteger(options.broker, { what: '--broker' })
  const results = await withClient(shell, async (client) => {
    const cluster = await client.admin.describeCluster({ topics: 'all' })
    const brokers = cluster.brokers.filter(({ id }) => id === (only ?? id))
    if (only !== undefined && brokers.length === 0)
      throw new CommandError('FAILED', `Broker ${only} does not exist.`)
    return Promise.all(
      brokers.map(async (each): Promise<BrokerErasure> => {
        const error = await eraseOn(client, each, shell.options.timeoutMs)
        return {
          broker: each.id,
          isErased: error === undefined,
          ...(error && { error, replicas: replicasOf(cluster, each) }),
        }
      }),
    )
  })
  shell.printResult(results, results.map(lineOf).join('\n'))
  if (results.some(({ isErased }) => !isErased)) process.exitCode = exitStatus.failed
}

async function eraseOn(
  { admin }: Client,
  { id, isFenced }: BrokerDetail,
  timeoutMs: number | undefined,
): Promise<BrokerErasure['error']> {
  if (isFenced) return { code: 'BROKER_NOT_AVAILABLE', message: 'it is down' }
  try {
    await admin.eraseDeletedRecords(id, timeoutMs === undefined ? {} : { timeoutMs })
    return undefined
  } catch (cause) {
    if (!(cause instanceof SluiceError) || cause.code === 'CLUSTER_AUTHORIZATION_FAILED')
      throw cause
    const { code, message } = describeFailure(cause)
    return { code, message }
  }
}

function replicasOf({ topics }: ClusterDetail, { id }: BrokerDetail): readonly string[] {
  return topics.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ replicas }) => replicas.includes(id))
      .map(({ partition }) => `${name}-${partition}`),
  )
}

function lineOf({ broker, error, replicas = [] }: BrokerErasure): string {
  if (error === undefined) return `Broker ${broker} has erased its deleted records.`
  const hosted = replicas.length === 0 ? '' : ` It has replicas of ${summarizeNames(replicas)}.`
  return `Broker ${broker} may still have deleted records: ${error.message.replace(/\.$/, '')}.${hosted} When that is resolved, run: sluice logdirs erase --broker ${broker}`
}
