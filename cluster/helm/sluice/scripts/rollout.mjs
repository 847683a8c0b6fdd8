// Replaces the pods of the nodes after their template has changed. Kubernetes' own rolling update stops a healthy pod
// while another is down, and never gets past a pod that cannot become ready on its own.
//
// This program's pod is ready once the rollout is complete, which is what `helm --wait` waits for.
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { kubernetes, namespacePath, statefulSetPath } from './clients.mjs'
import { planRollout } from './rollout-plan.mjs'

const { env } = process
const names = env.STATEFUL_SETS.split(',')
const pollMs = 3000
let isComplete = false

async function step() {
  const sets = await Promise.all(names.map((name) => kubernetes(statefulSetPath(name))))
  const selector = encodeURIComponent(`app in (${names.join()})`)
  const { items } = await kubernetes(`${namespacePath}/pods?labelSelector=${selector}`)
  const minReadyMs = 1000 * Number(env.MIN_READY_SECONDS)
  const plan = planRollout(sets, items, { nowMs: Date.now(), minReadyMs })
  // A node that fails after the rollout is no fault of this pod.
  const isUpdated = sets.every(({ spec, status }) => status?.updatedReplicas === spec.replicas)
  isComplete = plan.isDone === true || (isComplete && isUpdated)
  for (const { name, uid } of plan.broken ?? [])
    await kubernetes(`${namespacePath}/pods/${name}`, { preconditions: { uid } }, 'DELETE')
  if (plan.healthy !== undefined) await evict(plan.healthy)
  return plan.status
}

/** An eviction respects the disruption budget, so it cannot race with the drain of a Kubernetes node. */
async function evict({ name, uid }) {
  const eviction = {
    apiVersion: 'policy/v1',
    kind: 'Eviction',
    metadata: { name },
    deleteOptions: { preconditions: { uid } },
  }
  await kubernetes(`${namespacePath}/pods/${name}/eviction`, eviction, 'POST')
}

process.on('SIGTERM', () => process.exit(0))
createServer((_, response) => response.writeHead(isComplete ? 200 : 503).end()).listen(7080)
for (let logged; ; await sleep(pollMs)) {
  const status = await step().catch((cause) => `Retrying: ${cause.message}`)
  if (status !== logged) console.log(status)
  logged = status
}
