// Runs before an upgrade or rollback, and fails it if it would remove replicas or voters, change a fixed value, or give
// the nodes a setting that they reject. It contacts Sluice only for a scale-down, so that an upgrade can repair
// a cluster that is down.
import { readFileSync } from 'node:fs'
import { kubernetes, namespacePath, sluice } from './clients.mjs'
import { controllersOf, settingsOf } from './settings.mjs'

const { env } = process
const wanted = JSON.parse(readFileSync(`${import.meta.dirname}/release.json`, 'utf8'))

async function findProblems() {
  const rejected = await configProblems()
  if (rejected.length > 0) return rejected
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

/** Runs the new image's own parser on the settings of the first broker. */
async function configProblems() {
  const pod = { POD: `${wanted.name}-0`, LISTEN_ADDRESS: '0.0.0.0', DATA_DIR: '/data' }
  const settings = Object.entries(settingsOf(wanted, { ...env, ...pod }, {}))
  // The other commands of this script ignore these variables.
  for (const [name, value] of settings) env[name] = value
  return sluice('config', 'show', `--config=${import.meta.dirname}/node.yaml`).then(
    () => [],
    (cause) => {
      if (cause.cause.code !== 2) throw cause
      return [`The nodes would not start. ${JSON.parse(cause.cause.stderr).error.message}`]
    },
  )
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
