/**
 * The topic config that tells writers whether to sort the fields of JSON keys (`base/json-key.ts`). A topic without it
 * is unsorted: it is older than the config, or a copy of such a topic.
 */
import { choice } from './define.ts'

export const jsonKeyOrderKey = 'sluice.json.key.order'

export const jsonKeyOrderSetting = choice(
  'static',
  'sorted',
  ['sorted', 'unsorted'],
  'Whether the SDK sorts the fields of JSON keys, so that equal keys have equal bytes. It can be set only when the topic is created.',
)

export function sortsJsonKeys(
  overrides: Readonly<Record<string, string | undefined>> = {},
): boolean {
  return overrides[jsonKeyOrderKey] === 'sorted'
}
