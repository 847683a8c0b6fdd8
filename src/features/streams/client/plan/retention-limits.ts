/**
 * Keeps retention from deleting state. Releases up to 0.5 gave the changelogs of windows and joins a retention by the
 * clock, and let repartition topics inherit the cluster's size limit. Each start corrects such topics.
 */
import { isUnlimitedRetention } from '../../../../config/value.ts'
import { TopologyError } from '../../core/topology/topology-error.ts'
import { isAuthorizationError } from '../../../../client/cluster/permissions.ts'
import { type PlanDeps, type PlannedTask } from './task-plan.ts'

export async function removeRetentionLimits(
  tasks: readonly PlannedTask[],
  deps: PlanDeps,
): Promise<void> {
  const entryOf = async (name: string, wanted: string) =>
    (await deps.admin.describeConfig({ type: 'topic', name })).find(({ key }) => key === wanted)
  // Partition 0 has all topics of its subtopology.
  for (const { topics, changelogs } of tasks.filter(({ partition }) => partition === 0)) {
    for (const [store, { fullName }] of changelogs) {
      if (store.retentionMs === undefined) continue
      if ((await entryOf(fullName, 'cleanup.policy'))?.value.includes('delete') !== true) continue
      await correct(fullName, ['cleanup.policy', 'compact'], deps)
    }
    for (const { fullName } of topics.filter((topic) => topic.name !== topic.fullName)) {
      const limit = await entryOf(fullName, 'retention.bytes')
      // A limit on the topic itself is an administrator's choice.
      if (limit === undefined || limit.source === 'topic' || isUnlimitedRetention(limit.value))
        continue
      await correct(fullName, ['retention.bytes', '-1'], deps)
    }
  }
}

async function correct(
  name: string,
  [key, value]: readonly [string, string],
  { admin, applicationId }: PlanDeps,
): Promise<void> {
  try {
    await admin.alterConfig({ type: 'topic', name }, { [key]: value })
  } catch (cause) {
    if (!isAuthorizationError(cause)) throw cause
    throw new TopologyError(
      `Application ${applicationId} cannot start, because retention could delete its state in ${name}, and it lacks the permission to change that. Run: sluice topic alter ${name} --config ${key}=${value}`,
      { cause },
    )
  }
}
