// Formats an empty volume, and adds a new controller to the quorum.
//
// The ConfigMap NAME-identity holds the cluster ID, the initial controllers, and the volume that each of them claimed.
// A directory ID is given to one volume only: on a second, the controller would have forgotten its votes.
import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { kubernetes, namespacePath, retry, sluice } from './clients.mjs'
import { controllersOf, logDirectoriesOf } from './settings.mjs'

const { env } = process
const markerPath = `${env.DATA_DIR}/metadata/sluice.properties`
/** Identifies the volume until it is formatted, so that an interrupted first start can repeat its claim. */
const claimPath = `${env.DATA_DIR}/claim`
/** Exists once the node has been a voter. A voter that an operator removes must not add itself again. */
const joinedPath = `${env.DATA_DIR}/joined`

const randomId = () => randomBytes(16).toString('base64url')
const identityPath = ({ name }) => `${namespacePath}/configmaps/${name}-identity`

function markerValue(key) {
  return new RegExp(`^${key}=(.+)$`, 'm').exec(readFileSync(markerPath, 'utf8'))[1]
}

export async function formatIfNew(release, node, configOptions) {
  if (!existsSync(markerPath)) {
    if (!existsSync(claimPath) || readFileSync(claimPath, 'utf8') === '')
      writeFileSync(claimPath, randomId(), { flush: true })
    const volume = readFileSync(claimPath, 'utf8')
    const { data, isInitial } = await retry('the cluster ID', () => claim(release, node, volume))
    const quorum = isInitial
      ? `--initial-controllers=${data.controllers}`
      : '--no-initial-controllers'
    await sluice(
      'format',
      ...configOptions,
      `--cluster-id=${data['cluster-id']}`,
      quorum,
      '--ignore-formatted',
    )
    if (isInitial) writeFileSync(joinedPath, '')
    else if (node.isController)
      console.error(
        `Node ${node.id} has an empty volume and joins the existing cluster ${data['cluster-id']}. If you deleted all volumes to start a new cluster, uninstall Sluice and delete the volumes and the ConfigMap ${release.name}-identity.`,
      )
  } else if (node.isBroker && release.volumeCount > 1) {
    // A volume was added or replaced.
    const isFormatted = (directory) => existsSync(`${directory}/sluice.properties`)
    if (!logDirectoriesOf(release, env).every(isFormatted))
      await sluice('format', ...configOptions, '--ignore-formatted')
  }
  rmSync(claimPath, { force: true })
}

async function claim(release, node, volume) {
  const { metadata, data = {} } = await kubernetes(identityPath(release))
  if (data['cluster-id'] === undefined) {
    if (!node.isController) throw new Error('No controller has started yet.')
    data['cluster-id'] = randomId()
    data.controllers = controllersOf(release, env.NAMESPACE)
      .map(({ id, address }) => `${id}@${address}:${randomId()}`)
      .join(',')
  }
  const key = `volume-${node.id}`
  const isListed = (data.controllers ?? '').split(',').some((one) => one.startsWith(`${node.id}@`))
  if (node.isController && isListed && data[key] === undefined) {
    data[key] = volume
    await update(release, metadata, data)
  }
  return { data, isInitial: data[key] === volume }
}

/** Fails with a conflict if another pod has changed the ConfigMap since it was read. */
function update(release, { resourceVersion }, data) {
  return kubernetes(identityPath(release), { metadata: { resourceVersion }, data })
}

/** Restores the cluster ID of a ConfigMap that is newer than the volumes. All empty volumes then join that cluster. */
export async function recordClusterId(release) {
  const id = markerValue('cluster.id')
  const { metadata, data = {} } = await kubernetes(identityPath(release))
  if (data['cluster-id'] === undefined) await update(release, metadata, { 'cluster-id': id })
  else if (data['cluster-id'] !== id)
    console.error(
      `This volume belongs to cluster ${id}, but the ConfigMap ${metadata.name} names ${data['cluster-id']}. If the volume is right, remove the ConfigMap's data and restart this pod.`,
    )
}

/**
 * Makes a new controller a voter, and gives the quorum the new address of one whose `securingRound` has changed.
 * Replacing the voter of a lost volume is left to the operator.
 */
export async function joinQuorum(release, { id, isController }) {
  if (!isController) return rmSync(joinedPath, { force: true })
  if (existsSync(joinedPath) && release.securingRound === 0) return
  const { address } = controllersOf(release, env.NAMESPACE).find((one) => one.id === id)
  await retry('this controller to become a voter', async () => {
    const voter = (await sluice('quorum', 'status')).voters.find((one) => one.id === id)
    if (voter === undefined) {
      if (!existsSync(joinedPath)) await sluice('quorum', 'add-voter', String(id))
    } else if (voter.directoryId !== markerValue('directory.id'))
      console.error(
        `Voter ${id} belongs to a lost volume. To replace it: sluice quorum remove-voter ${id} && sluice quorum add-voter ${id}`,
      )
    else if (release.securingRound > 0 && voter.endpoint !== address) {
      // If the pod stops between the two commands, its next start adds the voter.
      rmSync(joinedPath, { force: true })
      await sluice('quorum', 'remove-voter', String(id))
      await sluice('quorum', 'add-voter', String(id))
    }
  })
  writeFileSync(joinedPath, '')
}
