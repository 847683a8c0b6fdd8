/**
 * Derives the settings of a node's additional brokers (`broker.processes`) from its own: IDs, ports and directories.
 */
import { listenerNameOf } from '../../base/listener-name.ts'
import { type Settings } from '../../config/settings.ts'
import { processIdStep } from '../../cluster/metadata/core/hosts.ts'
import { pathsOf } from '../../node/directories.ts'
import { StartFailure } from '../../node/start-failure.ts'

const idMax = 0x7fffffff
const portMax = 65_535

/** The settings of every broker except the first. Empty without the broker role. Throws `StartFailure`. */
export function planAdditionalBrokers(settings: Settings): readonly Settings[] {
  const count = settings['process.roles'].includes('broker') ? settings['broker.processes'] : 1
  if (count > 1 && settings['broker.host.id'] !== -1)
    throw invalid('applies only to the first node of a host: omit either it or broker.host.id')
  return Array.from({ length: count - 1 }, (_, index) => settingsFor(settings, index + 1))
}

function settingsFor(settings: Settings, rank: number): Settings {
  const id = settings['node.id'] + processIdStep * rank
  if (id > idMax) throw invalid(`would give a broker the ID ${id}: choose a smaller node.id`)
  const step = settings['broker.processes.port.step']
  const shifted = (listeners: readonly string[]): readonly string[] =>
    listeners
      .filter(
        (listener) => !settings['controller.listener.names'].includes(listenerNameOf(listener)),
      )
      .map((listener) =>
        withPort(listener, (port) => (step === 0 || port === 0 ? 0 : port + step * rank)),
      )
  // Nest inside the node's directories, because each of those may be a mount point.
  const inside = (path: string): string => `${path}/broker-${id}`
  const { data, metadata } = pathsOf(settings)
  return {
    ...settings,
    'node.id': id,
    'process.roles': ['broker'],
    'broker.processes': 1,
    'broker.host.id': settings['node.id'],
    listeners: shifted(settings.listeners),
    'advertised.listeners': shifted(settings['advertised.listeners']),
    'http.listener': '',
    'log.dirs': data.map(inside),
    'metadata.log.dir': inside(metadata),
  }
}

function withPort(listener: string, portOf: (port: number) => number): string {
  return listener.trim().replace(/\d+$/, (text) => {
    const port = portOf(Number(text))
    if (port <= portMax) return String(port)
    throw invalid(
      `would give a broker the port ${port}: choose a smaller broker.processes.port.step`,
    )
  })
}

function invalid(why: string): StartFailure {
  return new StartFailure('INVALID_CONFIG', `Setting broker.processes ${why}.`)
}
