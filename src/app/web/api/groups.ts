/** The endpoints for groups and transactions. */
import { counted } from '../../../base/counted.ts'
import { offset } from '../../../base/id.ts'
import { commandLine } from '../../../base/command-line.ts'
import { type GroupView, type TransactionView } from '../../../protocol/http/core/views.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type GroupDetail, type ResetOffset } from '../../../client/admin/group-admin.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { hangingMs } from '../../doctor/gather-cluster.ts'
import { explainGroupDeletion } from '../../operations/deletion.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { requirePermission, VisibleStatus } from '../status/visible-status.ts'
import { StatusPoller } from '../status/status-poller.ts'
import { resetTargetOf } from '../../operations/positions.ts'
import { withoutResult, type Handlers } from './handlers.ts'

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

  'DELETE /groups/{group}': async ({ access, name }) => {
    await requirePermission(access, 'delete', 'group', [name])
    const { partitions } = await requireEmptyGroup(access, name)
    const summary = `Deletes group ${name} and its committed offsets for ${counted(partitions.length, 'partition')}.`
    const { effects } = await explainGroupDeletion(access.client(), name)
    return {
      summary: [summary, ...effects].join(' '),
      command: commandLine('group delete', [name]),
      run: withoutResult(async () => access.client().admin.groups.delete(name)),
    }
  },

  'POST /groups/{group}/reset': async ({ access, name, input: requested }) => {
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
    const sumOf = (sign: number): number =>
      offsets.reduce((sum, one) => sum + Math.max(0, sign * (one.to - (one.from ?? one.to))), 0)
    return {
      summary: `${name} will read ${counted(sumOf(-1), 'record')} again, and skip ${sumOf(1).toLocaleString('en')}.`,
      command: commandLine('group reset-offsets', [name], { topic, partition, to, shift }),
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
    const { state } = await transactions.describe(name)
    if (state !== 'ongoing')
      throw new SluiceError('INVALID_TXN_STATE', `${name} has no open transaction.`)
    return {
      summary: `Aborts the open transaction of ${name}. read_committed consumers never see its records, and its producer can start a new transaction.`,
      command: commandLine('transaction abort', [name]),
      run: withoutResult(async () => transactions.abort(name)),
    }
  },
} satisfies Partial<Handlers>

function partitionName({ topic, partition }: ResetOffset): string {
  return `${topic}-${partition}`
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
