// Runs before an upgrade or rollback, and fails it if it would remove replicas or voters, change a fixed value, or give
// the nodes a setting that they reject. It contacts Sluice only for a scale-down, so that an upgrade can repair
// a cluster that is down.
import { readFileSync } from 'node:fs'
import { kubernetes, namespacePath, sluice, statefulSetPath } from './clients.mjs'
import { undrainedBrokers } from './scale-down.mjs'
import { controllersOf, settingsOf } from './settings.mjs'

const { env } = process
const wanted = JSON.parse(readFileSync(`${import.meta.dirname}/release.json`, 'utf8'))

async function findProblems() {
  const rejected = await configProblems()
  if (rejected.length > 0) return rejected
  const set = await existing(statefulSetPath(wanted.name))
  const config = await existing(`${namespacePath}/configmaps/${wanted.name}-config`)
  if (config === undefined) return []
  const current = { securingRound: 0, ...JSON.parse(config.data['release.json']) }
  if (current.hasDedicatedControllers !== wanted.hasDedicatedControllers)
    return ['controllers.dedicated cannot change: the metadata quorum would be lost. Restore it.']
  return [
    ...(await securityProblems(current)),
    ...(set !== undefined && removesBrokers(set) ? await brokerProblems() : []),
    ...(wanted.controllerCount < current.controllerCount ? await voterProblems() : []),
  ]
}

/** Nodes of adjacent rounds can reach each other. No other change of the protocol allows that. */
async function securityProblems(current) {
  const [from, to] = [current.securingRound, wanted.securingRound]
  const [lower] = from < to ? [current] : [wanted]
  const isFirstRound = from + to === 1 && lower.protocol === 'PLAINTEXT'
  if (from + to === 1 && !isFirstRound)
    return ['securingRound 1 follows only a release without TLS and SASL. Restore securingRound.']
  const [hadSasl, hasSasl] = [current, wanted].map(({ protocol }) => protocol.startsWith('SASL_'))
  if (hasSasl && !hadSasl && !isFirstRound)
    return [
      'This release runs without authentication, and turning it on would lock its clients out. To keep it open, set allowAnonymous=true. Afterwards, securingRound secures it without downtime.',
    ]
  if (hadSasl && hasSasl && !current.securityExceptions && wanted.securityExceptions.length === 0)
    return [
      'Prometheus now needs credentials for /metrics. To keep it open, set securityExceptions={public-metrics}. To close it, set securityExceptions={none}.',
    ]
  if (current.protocol !== wanted.protocol && !isFirstRound)
    return [
      `The protocol cannot change from ${current.protocol} to ${wanted.protocol} in one rolling update. Restore tls.enabled and allowAnonymous. To secure a cluster that has neither TLS nor SASL, also set securingRound=1.`,
    ]
  if (Math.abs(to - from) > 1)
    return [`securingRound cannot change from ${from} to ${to}. Change it by one in each upgrade.`]
  if (to === from || from === 0) return []
  const sets = await statefulSets()
  // Going back from a round that has not reached every pod is how a failed round is undone.
  if (to > from && sets.some((set) => set.status.updatedReplicas !== set.spec.replicas))
    return [`Round ${from} has not reached every pod yet. Wait for the rollout, and upgrade again.`]
  return to === 3 ? staleVoterProblems() : []
}

async function staleVoterProblems() {
  const { voters } = await sluice('quorum', 'status')
  return controllersOf(wanted, env.NAMESPACE)
    .filter(({ id, address }) => voters.find((voter) => voter.id === id)?.endpoint !== address)
    .map(
      ({ id, address }) =>
        `Controller ${id} is not a voter at ${address} yet. Its log has the reason. Restarting its pod makes it try again.`,
    )
}

/** Runs the new image's own parser on the settings of the first broker. */
async function configProblems() {
  const pod = {
    POD: `${wanted.name}-0`,
    LISTEN_ADDRESS: '0.0.0.0',
    DATA_DIR: '/data',
    LISTENER_TLS_DIR: '/tls',
  }
  const notGenerated = { SLUICE_USER: 'admin', SLUICE_PASSWORD: 'unknown' }
  const settings = Object.entries(
    settingsOf(wanted, { ...notGenerated, ...env, ...pod }, { externalAddress: 'check:7094' }),
  )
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

async function statefulSets() {
  const names = [wanted.name, `${wanted.name}-controller`]
  return (await Promise.all(names.map((name) => existing(statefulSetPath(name))))).filter(Boolean)
}

/**
 * Kubernetes added a default `rollingUpdate` to the StatefulSets of charts up to 0.3.3. It has no effect, but the strategy
 * cannot become OnDelete while it is there, and a server-side apply cannot remove it.
 */
async function removeDefaultStrategy() {
  const patch = { spec: { updateStrategy: { rollingUpdate: null } } }
  for (const { metadata, spec } of await statefulSets())
    if (spec.updateStrategy.rollingUpdate?.partition === 0)
      await kubernetes(statefulSetPath(metadata.name), patch)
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
  const kept = { replicas: Number(env.BROKER_REPLICAS), processes: Number(env.BROKER_PROCESSES) }
  return undrainedBrokers(await sluice('broker', 'list'), kept).map(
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
if (problems.length === 0) await removeDefaultStrategy()
process.exitCode = problems.length === 0 ? 0 : 1
