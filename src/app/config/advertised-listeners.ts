/**
 * Warns about `advertised.listeners` entries that clients cannot use, the most common configuration mistake. The node
 * still starts, because clients on the same host may be able to reach it.
 */
import { isWildcardHost, listenerNameOf, parseListener } from '../../base/listener-name.ts'
import { type Settings } from '../../config/settings.ts'

// @warning advice: Clients may be unable to use an address of `advertised.listeners`.
export function advertisedListenerWarnings(
  settings: Pick<Settings, 'listeners' | 'advertised.listeners'>,
): readonly string[] {
  const names = settings.listeners.map(listenerNameOf)
  return settings['advertised.listeners'].flatMap((advertised) => {
    const { listener: name = '', host } = parseListener(advertised) ?? {}
    if (host === undefined) return []
    if (!names.includes(name))
      return `advertised.listeners has an address for ${name}, which is not among listeners (${names.join(', ')}): it is ignored.`
    if (isWildcardHost(host))
      return `advertised.listeners contains ${advertised}, which is not a routable address: specify one at which clients can reach this node.`
    return []
  })
}
