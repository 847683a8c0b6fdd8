/** The endpoints for groups and transactions. */
import { counted } from '../../../base/counted.ts'
import { offset } from '../../../base/id.ts'
import { commandLine } from '../../../base/command-line.ts'
import { type GroupView, type TransactionView } from '../../../protocol/http/core/views.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type GroupDetail, type ResetOffset } from '../../../client/admin/group-admin.ts'
import { byTopic } from '../../../client/group/consumer-protocol.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { formatDuration } from '../../doctor/format-units.ts'
import { hangingMs } from '../../doctor/gather-cluster.ts'
import { explainGroupDeletion } from '../../operations/deletion.ts'
import { topicOf } from '../visible-topics.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { requirePermission, VisibleStatus } from '../status/visible-status.ts'
import { StatusPoller } from '../status/status-poller.ts'
import { resetTargetOf } from '../../operations/positions.ts'
import { targetChanged } from './confirmations.ts'
import { withoutResult, type Handlers, type PlannedChange } from './handlers.ts'

export const groupHandlers = {
  'GET /groups': async ({ access }) => {
    const status = await VisibleStatus.of(access)
    const { shared } = access
    const { nodeId } = shared.listen
    if (
      status.groups.length === 0 &&
      shared.service(StatusPoller).missedBrokers().unresponsiveBrokers.includes(nodeId)
    )
      throw new SluiceError(
        'COORDINATOR_NOT_AVAILABLE',
        `Broker ${nodeId} cannot read the groups that it coordinates. Try again shortly, or run: sluice doctor`,
      )
    return status.groups.map((group) => status.groupRow(group))
  },

  'GET /groups/{group}': async ({ access, name }) => groupOf(access, name),

  'DELETE /groups/{group}': async ({ access, name }): Promise<PlannedChange> => {
    await requirePermission(access, 'delete', 'group', [name])
    const { type, partitions } = await requireEmptyGroup(access, name)
    const summary = `Deletes group ${name} and its committed offsets for ${counted(partitions.length, 'partition')}.`
    const { effects } = await explainGroupDeletion(access.client(), name)
    return {
      summary: [summary, ...effects].join(' '),
      command: commandLine('group delete', [name]),
      target: { type, offsets: partitions.map((one) => [partitionName(one), one.committed]) },
      run: withoutResult(async () => access.client().admin.groups.delete(name)),
    }
  },

  'POST /groups/{group}/reset': async ({
    access,
    name,
    input: requested,
  }): Promise<PlannedChange> => {
    const { to, shift, topic, partition } = requested
    if (partition !== undefined && topic === undefined)
      throw new SluiceError('INVALID_ARGUMENT', 'Specify a topic together with the partition.')
    const target = resetTargetOf({ to, shift: shift?.toString() }, '')
    await requirePermission(access, 'read', 'group', [name])
    await requireEmptyGroup(access, name)
    const { groups } = access.client().admin
    const which = {
      ...(topic !== undefined && { topic }),
      ...(partition !== undefined && { partitions: [partition] }),
    }
    const planned = await groups.resetOffsets(name, target, { ...which, dryRun: true })
    const resets =
      requested.snapshot === undefined ? planned : applySnapshot(planned, requested.snapshot)
    const offsets = resets.map(({ from = null, ...one }) => ({ ...one, from }))
    if (offsets.length === 0)
      throw new SluiceError(
        'INVALID_ARGUMENT',
        `Group ${name} has no committed offsets: specify a topic.`,
      )
    const moves = await movesOf(access, resets)
    const sumOf = (sign: number): number =>
      moves.reduce((sum, count) => sum + Math.max(0, sign * count), 0)
    const topics = await mapBounded(8, [...byTopic(resets).keys()], async (one) =>
      topicOf(access, one),
    )
    return {
      summary: `${name} will read ${counted(sumOf(-1), 'record')} again, and skip ${sumOf(1).toLocaleString('en')}.`,
      command: commandLine('group reset-offsets', [name], { topic, partition, to, shift }),
      target: { topicIds: topics.map(({ id }) => id), offsets },
      offsets,
      snapshot: resets.map((one) => `${partitionName(one)}:${one.to}`).join(),
      run: withoutResult(async () => groups.applyReset(name, resets)),
    }
  },

  'GET /transactions': async ({ access, setHeader }) => {
    const { transactions } = access.client().admin
    const { clock } = access.shared.started.ports
    const unresponsive: number[] = []
    const found = await transactions.list(
      {},
      { onUnresponsiveBroker: ({ id }) => unresponsive.push(id) },
    )
    if (unresponsive.length > 0) {
      setHeader('sluice-unresponsive-brokers', unresponsive.join())
    }
    const all = await mapBounded(16, found, async (listed): Promise<TransactionView> => {
      const { transactionalId, state, producerId, producerEpoch } = listed
      const open = state === 'ongoing' ? await transactions.describe(transactionalId) : undefined
      const { startedAtMs = null, timeoutMs = null, topics = [] } = open ?? {}
      const isHanging = startedAtMs !== null && clock.wallMs() - startedAtMs > hangingMs
      const partitions = topics.flatMap((one) =>
        one.partitions.map((each) => `${one.topic}-${each}`),
      )
      return {
        transactionalId,
        state,
        producerId,
        producerEpoch,
        startedAtMs,
        timeoutMs,
        isHanging,
        partitions,
      }
    })
    const never = Number.MAX_SAFE_INTEGER
    return all.toSorted((one, other) => (one.startedAtMs ?? never) - (other.startedAtMs ?? never))
  },

  'POST /transactions/{id}/abort': async ({ access, name }) => {
    const { transactions } = access.client().admin
    await requirePermission(access, 'write', 'transactional-id', [name])
    const expected = await transactions.describe(name)
    const { state, producerId, producerEpoch, startedAtMs } = expected
    if (state !== 'ongoing' || startedAtMs === undefined)
      throw new SluiceError('INVALID_TXN_STATE', `The producer ${name} has no open transaction.`)
    const age = formatDuration(
      Math.max(0, access.shared.started.ports.clock.wallMs() - startedAtMs),
    )
    return {
      summary: `Aborts the open transaction of ${name}, which began ${age} ago. read_committed consumers never see its records, and its producer can start a new transaction.`,
      command: commandLine('transaction abort', [name]),
      target: { producerId, producerEpoch, startedAtMs },
      run: withoutResult(async () => {
        if (!(await transactions.abort(name, { expected }))) throw targetChanged()
      }),
    }
  },
} satisfies Partial<Handlers>

function partitionName({ topic, partition }: Pick<ResetOffset, 'topic' | 'partition'>): string {
  return `${topic}-${partition}`
}

/** How many records each reset skips, or repeats if negative. Like the lag, it counts from the log start at the earliest. */
async function movesOf(
  access: ClusterAccess,
  resets: readonly ResetOffset[],
): Promise<readonly number[]> {
  const moves = await mapBounded(
    8,
    [...Map.groupBy(resets, ({ topic }) => topic)],
    async ([topic, own]) => {
      const partitions = own.map(({ partition }) => partition)
      const found = await access
        .client()
        .admin.listOffsets(topic, { type: 'earliest' }, { partitions })
      const starts = new Map<number, number>(found.map((one) => [one.partition, one.offset ?? 0]))
      return own.map(({ partition, from = 0, to }) => {
        const start = starts.get(partition) ?? 0
        return Math.max(to, start) - Math.max(from, start)
      })
    },
  )
  return moves.flat()
}

/** Replaces the targets of a reset with those in the snapshot of its dry run. */
function applySnapshot(planned: readonly ResetOffset[], snapshot: string): readonly ResetOffset[] {
  const byName = new Map(planned.map((one) => [partitionName(one), one]))
  return snapshot.split(',').map((entry) => {
    const [, name = '', to] = /^(.+):(\d{1,15})$/.exec(entry) ?? []
    const reset = byName.get(name)
    if (reset !== undefined) return { ...reset, to: offset(Number(to)) }
    throw new SluiceError(
      'INVALID_ARGUMENT',
      'The snapshot is not from a dry run of this reset. Repeat the dry run.',
    )
  })
}

/** Throws `SluiceError` if the group does not exist or the caller may not describe it. */
async function groupOf(access: ClusterAccess, name: string): Promise<GroupView> {
  await requirePermission(access, 'describe', 'group', [name])
  const find = async (): Promise<GroupView | undefined> => {
    const status = await VisibleStatus.of(access)
    const group = status.groups.find(({ described }) => described.groupId === name)
    return group && status.group(group)
  }
  const known = await find()
  if (known !== undefined) return known
  // The group may be newer than the last poll. Checking with its coordinator first is cheaper than polling for an
  // unknown name.
  await access.client().admin.explain({ type: 'group', name })
  access.shared.service(StatusPoller).invalidate()
  const found = await find()
  if (found !== undefined) return found
  throw new SluiceError('GROUP_ID_NOT_FOUND', `There is no group ${name}.`)
}

async function requireEmptyGroup(access: ClusterAccess, name: string): Promise<GroupDetail> {
  const group = await access.client().admin.groups.describe(name)
  if (group.members.length === 0) return group
  const message = `Group ${name} has ${counted(group.members.length, 'member')}: stop its consumers first.`
  throw new SluiceError('NON_EMPTY_GROUP', message)
}
