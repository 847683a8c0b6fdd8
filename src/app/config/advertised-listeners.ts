/**
 * Warns about `advertised.listeners` entries that clients cannot use, the most common configuration mistake. The node
 * still starts, because clients on the same host may be able to reach it.
 */
import { type Settings } from '../../core/config/settings.ts'

const pattern = /^([^:]+):\/\/\[?(.*?)\]?:\d+$/
const wildcards = ['', '0.0.0.0', '::']

export function advertisedListenerWarnings(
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
