/**
 * Registers a topology's schemas before its first task starts: those of its output topics, and those of its stores,
 * under the subjects of their changelogs. An application whose store could not read its existing rows therefore fails
 * at startup, with an error that names the incompatible field.
 */
import { changelogTopic } from '../../../../cluster/ownership/core/names.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { type Topology } from '../../core/topology/topology.ts'
import { subjectOf } from '../../../../protocol/core/record/schema-id.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import {
  hasSchemas,
  type SchemaBinding,
  bindingOf,
  type KeyValueSerdes,
} from '../../../../client/schema-binding.ts'
import { type Deadline } from '../../../../client/cluster/deadline.ts'

export interface AppSchemas {
  /** Returns the serdes of a source topic, given its name in the cluster. Undefined if they use no schemas. */
  readonly ofSource: (topic: string) => KeyValueSerdes | undefined
  /**
   * Loads every schema version of the application's stores and internal topics, including those from newer processes.
   */
  readonly loadInternalSchemas: (signal: AbortSignal | undefined) => Promise<void>
  /** Releases the serdes when the application stops. */
  readonly release: () => void
}

interface SchemasDeps {
  readonly cluster: ClusterView
  readonly applicationId: string
  readonly fullNameOf: (topic: string) => string
  readonly deadline: Deadline
}

/** The key or value schema of a topic or store that the application writes. */
interface WrittenSchema {
  readonly use: SchemaBinding
  readonly subject: string
  /** True for an internal topic or changelog, whose schemas are always registered. */
  readonly isInternal: boolean
}

const sides = ['key', 'value'] as const
const loadMsMax = 60_000

/** True if any serde uses a schema, so that `registerSchemas` is needed. */
export function usesSchemas(topology: Topology): boolean {
  return topology.serdes().some(hasSchemas)
}

export async function registerSchemas(topology: Topology, deps: SchemasDeps): Promise<AppSchemas> {
  const { cluster, fullNameOf, deadline } = deps
  const written = writtenSchemas(topology, deps)
  const ids = new Map<SchemaBinding, number>()
  for (const { use, subject, isInternal } of written) {
    const id = await use.idIn(cluster, {
      subject,
      registers: isInternal || use.registers,
      deadline,
    })
    await use.schemasOf(cluster).load(id, deadline)
    ids.set(use, ids.get(use) ?? id)
  }
  const loadInternalSchemas: AppSchemas['loadInternalSchemas'] = async (signal) => {
    const until = { atMs: cluster.ports.clock.nowMs() + loadMsMax, ...(signal && { signal }) }
    for (const { use, subject, isInternal } of written)
      if (isInternal) await use.schemasOf(cluster).loadSubject(subject, until)
  }
  await loadInternalSchemas(deadline.signal)
  const sources = new Map<string, KeyValueSerdes>()
  for (const { role } of topology.nodes)
    if (role.type === 'source' && hasSchemas(role.serdes))
      sources.set(fullNameOf(role.topic), role.serdes)
  const releases: (() => void)[] = []
  const release = (): void => {
    for (const each of releases.splice(0)) each()
  }
  try {
    const all = new Set(
      topology.serdes().flatMap((pair) => sides.flatMap((side) => bindingOf(pair[side]) ?? [])),
    )
    for (const use of all) releases.push(use.hold(cluster, ids.get(use)))
  } catch (cause) {
    release()
    throw cause
  }
  return { ofSource: (topic) => sources.get(topic), loadInternalSchemas, release }
}

/** User topics come first. A serde with several schema IDs writes with the first, which those topics may validate. */
function writtenSchemas(
  topology: Topology,
  { applicationId, fullNameOf }: SchemasDeps,
): readonly WrittenSchema[] {
  const of = (
    topic: string,
    serdes: KeyValueSerdes | undefined,
    isInternal: boolean,
  ): readonly WrittenSchema[] =>
    sides.flatMap((side) => {
      const use = serdes && bindingOf(serdes[side])
      if (use === undefined) return []
      return [
        {
          use,
          isInternal,
          subject: isInternal ? subjectOf(topic, side) : use.subjectFor(topic, side),
        },
      ]
    })
  const topics = topology.nodes.flatMap(({ role }) => {
    if (role.type !== 'sink' || role.topic === undefined) return []
    const name = fullNameOf(role.topic)
    return of(name, role.serdes, name !== role.topic)
  })
  const stores = new Set<StoreSpec>(topology.nodes.flatMap((node) => node.stores()))
  const rows = [...stores].flatMap((store) =>
    of(changelogTopic(applicationId, store), store.written ?? store.serdes, true),
  )
  return [...topics, ...rows].sort(
    (one, other) => Number(one.isInternal) - Number(other.isInternal),
  )
}
