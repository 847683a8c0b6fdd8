/**
 * Derives from a node's settings which listeners it opens and which addresses it advertises. The functions are pure,
 * and throw `StartFailure` with a message for the operator if the settings are invalid.
 */
import { present } from '../../base/assert.ts'
import { isWildcardHost, parseListener } from '../../base/listener-name.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import {
  protocolOf,
  type SecurityProtocol,
  validateProtocolMap,
} from '../../config/security-protocol.ts'
import { type Settings } from '../../config/settings.ts'
import { StartFailure } from '../start-failure.ts'

/** A value of `process.roles`. A node may have both. */
export type Role = 'broker' | 'controller'

/** A listener to open. */
export interface PlannedListener {
  /** The address to bind. Port 0 selects a free port. */
  readonly endpoint: Endpoint
  /** The advertised address. If absent, the bound address is advertised. Port 0 stands for the bound port. */
  readonly advertised?: Endpoint
  readonly role: Role
  readonly protocol: SecurityProtocol
}

/** The roles in `process.roles`. */
export function rolesOf(settings: Settings): readonly Role[] {
  return (['broker', 'controller'] as const).filter((role) =>
    settings['process.roles'].includes(role),
  )
}

/** Returns the listeners that the node's roles need. */
export function planListeners(settings: Settings): readonly PlannedListener[] {
  const roles = rolesOf(settings)
  const advertised = settings['advertised.listeners'].map(endpointOf)
  const planned = settings.listeners.map(endpointOf).map((endpoint): PlannedListener => {
    const isController = settings['controller.listener.names'].includes(endpoint.listener)
    const announced = advertised.find(({ listener }) => listener === endpoint.listener)
    const role = isController ? 'controller' : 'broker'
    const protocol = protocolOf(settings, endpoint.listener)
    return { endpoint, role, protocol, ...(announced !== undefined && { advertised: announced }) }
  })
  const names = new Set(planned.map(({ endpoint }) => endpoint.listener))
  if (names.size !== planned.length)
    throw invalid('listeners contains the same listener name twice')
  const problem = validateProtocolMap(settings, [...names])
  if (problem !== undefined) throw invalid(problem)
  const opened = planned.filter(({ role }) => roles.includes(role))
  for (const role of roles) {
    if (opened.some((listener) => listener.role === role)) continue
    throw invalid(`listeners has no listener for the ${role} role (see controller.listener.names)`)
  }
  const interBroker = settings['inter.broker.listener.name']
  if (
    roles.includes('broker') &&
    !opened.some(({ endpoint }) => endpoint.listener === interBroker)
  ) {
    throw invalid(`inter.broker.listener.name is ${interBroker}, which is not among listeners`)
  }
  for (const { endpoint, advertised: announced } of opened) {
    if (announced !== undefined || !isWildcardHost(endpoint.host)) continue
    const name = endpoint.listener
    throw invalid(
      `listener ${name} binds to all interfaces: set its address in advertised.listeners`,
    )
  }
  return opened
}

/** Returns the advertised address of a listener that is bound at `bound`. */
export function advertise(planned: PlannedListener, bound: Endpoint): Endpoint {
  const { host, port } = planned.advertised ?? { host: planned.endpoint.host, port: 0 }
  return { listener: planned.endpoint.listener, host, port: port === 0 ? bound.port : port }
}

/** Returns the advertised address of the first listener in `names` that is open. */
export function firstAdvertised(
  names: readonly string[],
  open: readonly {
    readonly planned: PlannedListener
    readonly listener: { readonly endpoint: Endpoint }
  }[],
): Endpoint | undefined {
  const [first] = names.flatMap(
    (name) => open.find(({ planned }) => planned.endpoint.listener === name) ?? [],
  )
  return first && advertise(first.planned, first.listener.endpoint)
}

function endpointOf(text: string): Endpoint {
  return present(parseListener(text), 'a listener that parseSettings has validated')
}

function invalid(message: string): StartFailure {
  return new StartFailure('INVALID_CONFIG', `${message}.`)
}
