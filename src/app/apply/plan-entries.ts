/** Describes planned changes for people and for programs, with one entry per difference. */
import { present, unreachable } from '../../base/assert.ts'
import { type ConfigResource } from '../../protocol/core/api/cluster-admin.ts'
import { type Acl } from '../../protocol/core/security/acl.ts'
import { type Change, type State } from './plan.ts'
import { labelOf } from './spec.ts'
import {
  type RetentionCut,
  retentionCuts,
  type StoredConfigs,
} from '../../config/retention-cuts.ts'
import { storedConfigsOf } from '../operations/config-preview.ts'

/** An item of `plan` in the output of `--json`. */
export interface PlanEntry {
  readonly action: 'create' | 'update' | 'delete'
  readonly type: 'topic' | 'partitions' | 'config' | 'user' | 'acl'
  /** Absent for an ACL. */
  readonly resource?: ConfigResource
  readonly acl?: Acl
  /** The name of a config. */
  readonly key?: string
  /** A stored config value, a partition count, or what a new topic gets. Null if unset. Passwords are never included. */
  readonly from?: string | number | null
  readonly to?: string | number | object | null
  readonly deletesRecords: boolean
  readonly text: string
}

type Details = Omit<PlanEntry, 'text' | 'deletesRecords'> & { readonly deletesRecords?: boolean }

/** The changes that shorten retention, whether or not their topics have records to lose. */
export function retentionCutsOf(changes: readonly Change[], state: State): readonly RetentionCut[] {
  const edits = changes.filter((change) => change.type === 'configure')
  return retentionCuts(edits, storedConfigsOf(state, state.staticValues))
}

/** `losses` are the cuts that delete records. */
export function planEntriesOf(
  changes: readonly Change[],
  state: State,
  losses: readonly RetentionCut[],
): readonly PlanEntry[] {
  const stored = storedConfigsOf(state, state.staticValues)
  const deleting = new Set(losses.map(({ resource, key }) => `${labelOf(resource)} ${key}`))
  return changes.flatMap((change) =>
    detailsOf(change, state, stored, deleting).map(
      ({ deletesRecords = false, ...details }, index) => {
        const text = present(change.text[index], 'one line per difference')
        // The line of a deleted topic already says so.
        const mark = deletesRecords && details.type === 'config' ? ' (deletes records)' : ''
        return { ...details, deletesRecords, text: text + mark }
      },
    ),
  )
}

function detailsOf(
  change: Change,
  state: State,
  stored: StoredConfigs,
  deleting: ReadonlySet<string>,
): readonly Details[] {
  switch (change.type) {
    case 'configure':
      return change.changes.map(({ key, value }) => ({
        action: value === undefined ? 'delete' : 'update',
        type: 'config',
        resource: change.resource,
        key,
        from: stored.valuesOf(change.resource)[key] ?? null,
        to: value ?? null,
        deletesRecords: deleting.has(`${labelOf(change.resource)} ${key}`),
      }))
    case 'create-topic': {
      const { resource, partitionCount = null, replicationFactor = null, values } = change.topic
      const to = { partitions: partitionCount, replicationFactor, config: values }
      return [{ action: 'create', type: 'topic', resource, to }]
    }
    case 'add-partitions': {
      const { resource, partitionCount: to = null } = change.topic
      const from = state.topics.find(({ name }) => name === resource.name)?.partitionCount ?? null
      return [{ action: 'update', type: 'partitions', resource, from, to }]
    }
    case 'delete-topic': {
      const resource = { type: 'topic', name: change.name } as const
      return [{ action: 'delete', type: 'topic', resource, deletesRecords: true }]
    }
    case 'set-user': {
      const action = state.users.some(({ name }) => name === change.name) ? 'update' : 'create'
      return [{ action, type: 'user', resource: { type: 'user', name: change.name } }]
    }
    case 'delete-user':
      return [{ action: 'delete', type: 'user', resource: { type: 'user', name: change.name } }]
    case 'add-acl':
      return [{ action: 'create', type: 'acl', acl: change.acl }]
    case 'delete-acl':
      return [{ action: 'delete', type: 'acl', acl: change.acl }]
    default:
      return unreachable(change)
  }
}
