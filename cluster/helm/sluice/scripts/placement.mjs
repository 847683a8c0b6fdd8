// Looks up a broker's rack and external address in the Kubernetes API.
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { kubernetes, namespacePath, retry } from './clients.mjs'

const { env } = process
const savedPath = `${env.DATA_DIR}/placement.json`

/** The result is saved on the volume, so that a broker can restart on the same host while the API server is down. */
export async function placementOf(release, node) {
  const { rackLabel, external } = release
  if (!node.isBroker || !(rackLabel || external)) return {}
  const key = JSON.stringify([env.KUBERNETES_NODE, rackLabel, external])
  return retry('the rack and the external address', async () => {
    try {
      const placement = {
        rack: rackLabel && (await rackOf(rackLabel)),
        externalAddress: external && (await externalAddressOf(release, node)),
      }
      save({ key, placement })
      return placement
    } catch (cause) {
      const isOutage = cause.code !== undefined || cause.status >= 500
      const saved = existsSync(savedPath) && JSON.parse(readFileSync(savedPath, 'utf8'))
      if (!isOutage || saved.key !== key) throw cause
      console.error(`Using the rack and the address of the last start: ${cause.message}`)
      return saved.placement
    }
  })
}

function save(value) {
  try {
    writeFileSync(`${savedPath}.next`, JSON.stringify(value), { flush: true })
    renameSync(`${savedPath}.next`, savedPath)
  } catch (cause) {
    // A broker with a full disk must start, so that records can be deleted.
    console.error(`Cannot write ${savedPath}: ${cause.message}`)
  }
}

async function rackOf(label) {
  const { metadata } = await kubernetes(`/api/v1/nodes/${env.KUBERNETES_NODE}`)
  if (metadata.labels?.[label]) return metadata.labels[label]
  throw new Error(
    `The Kubernetes node ${env.KUBERNETES_NODE} has no label ${label}. Add it, or change racks.nodeLabel.`,
  )
}

async function externalAddressOf({ name, external }, { id }) {
  const service = await kubernetes(`${namespacePath}/services/${name}-external-${id}`)
  const [{ port, nodePort }] = service.spec.ports
  const isNodePort = external.type === 'NodePort'
  const [ingress] = service.status.loadBalancer?.ingress ?? []
  const host =
    external.host.replaceAll('{id}', id) ||
    (isNodePort ? await hostAddress() : (ingress?.hostname ?? ingress?.ip))
  if (!host)
    throw new Error(
      `The Service ${service.metadata.name} has no address yet. If it does not get one, set external.host.`,
    )
  return `${host.includes(':') ? `[${host}]` : host}:${isNodePort ? nodePort : port}`
}

async function hostAddress() {
  const { addresses = [] } = (await kubernetes(`/api/v1/nodes/${env.KUBERNETES_NODE}`)).status
  const ofType = (wanted) => addresses.find(({ type }) => type === wanted)?.address
  return ofType('ExternalIP') ?? ofType('InternalIP')
}
