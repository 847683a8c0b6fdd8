// Runs before an upgrade or rollback, and fails it if it would remove replicas or voters, or change a fixed value.
// It contacts Sluice only for a scale-down, so that an upgrade can repair a cluster that is down.
import { readFileSync } from 'node:fs'
import { kubernetes, namespacePath, sluice } from './clients.mjs'
import { controllersOf } from './settings.mjs'

const { env } = process
const wanted = JSON.parse(readFileSync(`${import.meta.dirname}/release.json`, 'utf8'))

async function findProblems() {
  const set = await existing(
    `/apis/apps/v1/namespaces/${env.NAMESPACE}/statefulsets/${wanted.name}`,
  )
  const config = await existing(`${namespacePath}/configmaps/${wanted.name}-config`)
  if (config === undefined) return []
  const current = JSON.parse(config.data['release.json'])
  if (current.hasDedicatedControllers !== wanted.hasDedicatedControllers)
    return ['controllers.dedicated cannot change: the metadata quorum would be lost. Restore it.']
  if (current.protocol !== wanted.protocol)
    return [
      `The protocol cannot change from ${current.protocol} to ${wanted.protocol} in a rolling update. Restore tls.enabled and sasl.enabled.`,
    ]
  return [
    ...(set !== undefined && removesBrokers(set) ? await brokerProblems() : []),
    ...(wanted.controllerCount < current.controllerCount ? await voterProblems() : []),
  ]
}

async function existing(path) {
  return kubernetes(path).catch((cause) => {
    if (cause.status !== 404) throw cause
  })
}

function removesBrokers({ spec }) {
  const variables = spec.template.spec.containers.flatMap((container) => container.env ?? [])
  const processes = variables.find(({ name }) => name === 'SLUICE_BROKER_PROCESSES').value
  return (
    Number(env.BROKER_REPLICAS) < spec.replicas || Number(env.BROKER_PROCESSES) < Number(processes)
  )
}

async function brokerProblems() {
  const isRemoved = ({ id, machine }) =>
    machine >= Number(env.BROKER_REPLICAS) || id - machine >= 1000 * Number(env.BROKER_PROCESSES)
  // An empty broker that is not drained could get a replica before it stops.
  return (await sluice('broker', 'list'))
    .filter(
      (broker) => isRemoved(broker) && (broker.holds.length > 0 || broker.state === 'running'),
    )
    .map(
      ({ id, holds }) =>
        `Broker ${id} would be removed, but it is not drained (replicas: ${holds.length}). First run: sluice broker drain ${id}`,
    )
}

async function voterProblems() {
  const kept = controllersOf(wanted, env.NAMESPACE).map(({ id }) => id)
  return (await sluice('quorum', 'status')).voters
    .filter(({ id }) => !kept.includes(id))
    .map(
      ({ id }) =>
        `Controller ${id} would be removed, but it is a voter. First run: sluice quorum remove-voter ${id}`,
    )
}

const problems = await findProblems().catch((cause) => [
  `Cannot check the upgrade: ${cause.message}\nTo skip the check, set upgradeCheck.enabled=false.`,
])
for (const problem of problems) console.error(problem)
process.exitCode = problems.length === 0 ? 0 : 1
