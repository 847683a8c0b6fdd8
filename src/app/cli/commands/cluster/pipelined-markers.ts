/**
 * Waits until a cluster whose `metadata.version` was lowered has no pipelined marker in flight. A node that predates
 * pipelining would treat such a marker as committed, so it must not lead before then.
 */
import { metadataVersionFeature } from '../../../../core/api/features.ts'
import { pipeliningLevel } from '../../../../core/metadata/features.ts'
import { type ListedTransaction } from '../../../../engine/client/admin/transaction-admin.ts'
import { requestAnyBroker } from '../../../../engine/client/cluster/request-any-broker.ts'
import { SluiceError } from '../../../../engine/client/errors.ts'
import { sleep } from '../../../../engine/runtime/sleep.ts'
import { type Client } from '../../../sdk/client.ts'
import { highestOf, levelsByBroker } from './feature-levels.ts'

const pollMs = 100

/** Returns undefined once a node can be rolled back. Otherwise returns the reason, after about `timeoutMs`. */
export async function awaitPipelinedMarkers(
  client: Client,
  timeoutMs: number,
): Promise<string | undefined> {
  const { clock } = client.connection().ports
  const deadlineAtMs = clock.nowMs() + timeoutMs
  const pause = async (): Promise<boolean> => {
    await sleep(clock, pollMs)
    return clock.nowMs() < deadlineAtMs
  }
  try {
    const supported = highestOf([...(await levelsByBroker(client, timeoutMs)).values()])
    if ((supported[metadataVersionFeature] ?? pipeliningLevel) < pipeliningLevel) return undefined
    for (let id; (id = await findPipeliningBroker(client, timeoutMs)) !== undefined;)
      if (!(await pause())) return `broker ${id} has not applied the new level`
    // A busy producer nearly always has a prepared transaction, but later ones are not pipelined.
    let pending = await listPrepared(client, timeoutMs)
    while (pending.length > 0) {
      if (!(await pause())) return describePending(pending)
      const earlier = new Set(pending.map(keyOf))
      pending = (await listPrepared(client, timeoutMs)).filter((each) => earlier.has(keyOf(each)))
    }
    return undefined
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    return `the transactions could not be checked (${cause.message})`
  }
}

async function findPipeliningBroker(
  client: Client,
  timeoutMs: number,
): Promise<number | undefined> {
  const { brokers } = await client.admin.describeCluster({ timeoutMs })
  const view = client.connection()
  const deadline = { atMs: view.ports.clock.nowMs() + timeoutMs }
  for (const { id: to } of brokers.filter(({ isFenced }) => !isFenced)) {
    const { features } = await requestAnyBroker(view, 'describe-features', {}, { to, deadline })
    const version = features.find(({ name }) => name === metadataVersionFeature)
    if (version !== undefined && version.level >= pipeliningLevel) return to
  }
  return undefined
}

async function listPrepared(
  { admin }: Client,
  timeoutMs: number,
): Promise<readonly ListedTransaction[]> {
  return admin.transactions.list({ states: ['prepare-commit', 'prepare-abort'] }, { timeoutMs })
}

/** Every pipelined transaction ends with a new epoch. */
function keyOf({ producerId, producerEpoch }: ListedTransaction): string {
  return `${producerId}/${producerEpoch}`
}

function describePending([first, ...others]: readonly ListedTransaction[]): string {
  const id = JSON.stringify(first?.transactionalId)
  const more = others.length === 0 ? 'is' : `and ${others.length} more are`
  return `the transaction ${id} ${more} still writing markers`
}
