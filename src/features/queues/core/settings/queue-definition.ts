/**
 * The group config in which `client.jobs` stores the options that all processes of a queue share. Brokers read only its
 * version: the controller accepts another definition only with a higher one, so concurrent deployments cannot both win.
 */
import { text } from '../../../../config/define.ts'

export const queueDefinitionKey = 'sluice.share.definition'

const lengthMax = 4096

export const queueDefinitionSettings = {
  [queueDefinitionKey]: text(
    'dynamic',
    '',
    'The options with which client.jobs declared this queue, as JSON. A change needs a higher version.',
    {
      expected: `a JSON object with an integer version, of at most ${lengthMax} characters`,
      isValid: (value) => value === '' || definitionVersionOf(value) !== undefined,
    },
  ),
} as const

/** Returns undefined unless `value` is a definition. */
export function definitionVersionOf(value: string): number | undefined {
  if (value.length > lengthMax) return undefined
  try {
    const { version } = JSON.parse(value) as { readonly version?: unknown } // decoder: checked below
    return typeof version === 'number' && Number.isSafeInteger(version) ? version : undefined
  } catch {
    return undefined
  }
}
