/**
 * Remarks on addresses in `advertised.listeners` that lead clients nowhere, the commonest trouble there is. The node starts all the
 * same: clients on its own machine may find it.
 */
import { type Settings } from '../../core/config/settings.ts'

const pattern = /^([^:]+):\/\/\[?(.*?)\]?:\d+$/
const wildcards = ['', '0.0.0.0', '::']

export function remarksOnAdvertised(
  settings: Pick<Settings, 'listeners' | 'advertised.listeners'>,
): readonly string[] {
  const names = settings.listeners.map((listener) => listener.split('://')[0] ?? '')
  return settings['advertised.listeners'].flatMap((advertised) => {
    const [, name = '', host] = pattern.exec(advertised.trim()) ?? []
    if (host === undefined) return []
    if (!names.includes(name))
      return `advertised.listeners has an address for ${name}, which is not among listeners (${names.join(', ')}): it is ignored.`
    if (wildcards.includes(host))
      return `advertised.listeners contains ${advertised}, which is not a routable address: specify one at which clients can reach this node.`
    return []
  })
}
