/** Gives the `Handshakes` port what it needs to know about the cluster: the super users, and the peers of this node. */
import { type ClusterId } from '../../base/id.ts'
import { findListener } from '../../base/listener-name.ts'
import { type Authorizer } from '../../cluster/access/core/authorizer.ts'
import { type Settings } from '../../config/settings.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Peer } from '../../ports/security/handshakes.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { type Quorum } from '../../cluster/raft/raft-driver.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { StartFailure } from '../start-failure.ts'

export interface HandshakeDeps {
  readonly ports: Pick<Ports, 'handshakes'>
  readonly settings: Settings
  readonly clusterId: ClusterId
  readonly images: MetadataPublisher
  readonly authorizer: Authorizer | undefined
  readonly quorum: () => Quorum | undefined
}

/** Throws `StartFailure` if the other nodes would reject this node's certificates. */
export async function startHandshakes(deps: HandshakeDeps, background: Lifecycle): Promise<void> {
  const { handshakes } = deps.ports
  if (handshakes === undefined) return
  const context = {
    clusterId: deps.clusterId,
    isSuperUser: (principal: string) => deps.authorizer?.accessOf(principal, '') === undefined,
    peers: () => peersOf(deps),
  }
  const failure = await handshakes.verify(context)
  if (failure !== undefined) throw new StartFailure('INVALID_CONFIG', failure)
  background.spawn('handshakes', async (signal) => handshakes.run(context, signal))
}

function peersOf({ settings, images, quorum }: HandshakeDeps): readonly Peer[] {
  const { brokers, offset } = images.current()
  const voters = quorum()?.votersAt(offset).voters ?? []
  const isBroker = settings['process.roles'].includes('broker')
  const controllers = voters.flatMap(({ nodeId, endpoints: [endpoint] }) =>
    endpoint ? { ...endpoint, nodeId, isDedicatedController: !brokers.has(nodeId) } : [],
  )
  const others = (isBroker ? [...brokers.values()] : []).flatMap(({ id, endpoints }) => {
    const endpoint = findListener(endpoints, settings['inter.broker.listener.name'])
    return endpoint ? { ...endpoint, nodeId: id, isDedicatedController: false } : []
  })
  return [...controllers, ...others].filter(({ nodeId }) => nodeId !== settings['node.id'])
}
