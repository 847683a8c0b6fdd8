/** The endpoints for groups, Streams applications and transactions. */
import { counted } from '../../../base/counted.ts'
import { offset } from '../../../base/id.ts'
import { commandLine } from '../../../core/web/command-line.ts'
import { type GroupView, type TransactionView } from '../../../core/web/views.ts'
import { SluiceError } from '../../../engine/client/errors.ts'
import { type GroupDetail, type ResetOffset } from '../../../engine/client/group/group-admin.ts'
import { mapBounded } from '../../../engine/runtime/gate.ts'
import { hangingMs } from '../../doctor/gather-cluster.ts'
import { type Reach } from '../reach.ts'
import { requirePermission, VisibleStatus } from '../survey/seen-survey.ts'
import { StatusPoller } from '../survey/surveyor.ts'
import { resetTargetOf } from '../../operations/positions.ts'
import { doing, type Handlers } from './handlers.ts'

export const groupHandlers = {
  'GET /groups': async ({ reach }) => {
    const seen = await VisibleStatus.of(reach)
    return seen.groups.map((group) => seen.groupRow(group))
  },

  'GET /groups/{group}': async ({ reach, name }) => groupOf(reach, name),

  'DELETE /groups/{group}': async ({ reach, name }) => {
    await requirePermission(reach, 'delete', 'group', [name])
    const { partitions } = await emptyGroupOf(reach, name)
    return {
      summary: `Deletes group ${name} and its committed offsets for ${counted(partitions.length, 'partition')}.`,
      command: commandLine('group delete', [name]),
      run: doing(async () => reach.client().admin.groups.delete(name)),
    }
  },

  'POST /groups/{group}/reset': async ({ reach, name, input: requested }) => {
    const { to, shift, topic, partition } = requested
    if (partition !== undefined && topic === undefined)
      throw new SluiceError('INVALID_ARGUMENT', 'Specify a topic together with the partition.')
    const target = resetTargetOf({ to, shift: shift?.toString() }, '')
    await requirePermission(reach, 'read', 'group', [name])
    await emptyGroupOf(reach, name)
    const { groups } = reach.client().admin
    const which = {
      ...(topic !== undefined && { topic }),
      ...(partition !== undefined && { partitions: [partition] }),
    }
    const planned = await groups.resetOffsets(name, target, { ...which, dryRun: true })
    const resets = requested.snapshot === undefined ? planned : asShown(planned, requested.snapshot)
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
      run: doing(async () => groups.applyReset(name, resets)),
    }
  },

  'GET /streams': async ({ reach }) => {
    const seen = await VisibleStatus.of(reach)
    return seen.groups
      .filter(({ described }) => described.type === 'streams')
      .map((group) => seen.group(group))
  },

  'GET /transactions': async ({ reach, setHeader }) => {
    const { transactions } = reach.client().admin
    const { clock } = reach.shared.started.ports
    const unheard: number[] = []
    const found = await transactions.list({}, { onSilentBroker: ({ id }) => unheard.push(id) })
    if (unheard.length > 0) setHeader('sluice-unheard-brokers', unheard.join())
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

  'POST /transactions/{id}/abort': async ({ reach, name }) => {
    const { transactions } = reach.client().admin
    await requirePermission(reach, 'write', 'transactional-id', [name])
    const { state } = await transactions.describe(name)
    if (state !== 'ongoing')
      throw new SluiceError('INVALID_TXN_STATE', `${name} has no open transaction.`)
    return {
      summary: `Aborts the open transaction of ${name}. read_committed consumers never see its records, and its producer can start a new transaction.`,
      command: commandLine('transaction abort', [name]),
      run: doing(async () => transactions.abort(name)),
    }
  },
} satisfies Partial<Handlers>

function partitionName({ topic, partition }: ResetOffset): string {
  return `${topic}-${partition}`
}

/** Replaces the targets of a reset with those in the snapshot of its dry run. */
function asShown(planned: readonly ResetOffset[], snapshot: string): readonly ResetOffset[] {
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
async function groupOf(reach: Reach, name: string): Promise<GroupView> {
  await requirePermission(reach, 'describe', 'group', [name])
  const find = async (): Promise<GroupView | undefined> => {
    const seen = await VisibleStatus.of(reach)
    const group = seen.groups.find(({ described }) => described.groupId === name)
    return group && seen.group(group)
  }
  const known = await find()
  if (known !== undefined) return known
  // The group may be newer than the last poll. Checking with its coordinator first is cheaper than polling for an
  // unknown name.
  await reach.client().admin.explain({ type: 'group', name })
  reach.shared.part(StatusPoller).changed()
  const found = await find()
  if (found !== undefined) return found
  throw new SluiceError('GROUP_ID_NOT_FOUND', `There is no group ${name}.`)
}

async function emptyGroupOf(reach: Reach, name: string): Promise<GroupDetail> {
  const group = await reach.client().admin.groups.describe(name)
  if (group.members.length === 0) return group
  const message = `Group ${name} has ${counted(group.members.length, 'member')}: stop its consumers first.`
  throw new SluiceError('NON_EMPTY_GROUP', message)
}
