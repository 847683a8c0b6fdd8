/**
 * Writes the rules with which the Helm chart validates `config`, from the declarations of the settings. The chart
 * cannot run a format's `isValid`, so its upgrade check also runs the node's own parser.
 */
import { type IntSetting, type Setting } from '../../src/config/define.ts'
import {
  kafkaAliases,
  kafkaKeyPrefixes,
  kafkaKeys,
  needlessKeys,
} from '../../src/config/kafka-keys.ts'
import { parseSettings } from '../../src/config/parse.ts'
import { settings } from '../../src/config/settings.ts'
import { parseSettingValue, parseStoredValue } from '../../src/config/value.ts'
import { type Page } from './page.ts'

/** `templates/validate-config.yaml` interprets these fields. */
interface Rule {
  readonly expected?: string
  readonly pattern?: string
  readonly min?: number
  readonly max?: number
  readonly also?: number
  /** Accepts Java's largest long or double. */
  readonly allowsUnlimited?: true
  readonly isList?: true
  readonly isRegex?: true
  readonly isRequired?: true
  /** A string or list, for which the empty string means unset. */
  readonly isString?: true
}

export function chartSettingsPage(): Page {
  const rules = new Map<string, Rule>([
    ...[...kafkaKeys, ...needlessKeys].map((key) => [key, kafkaRuleOf(key)] as const),
    ...Object.entries(settings).map(([key, setting]) => [key, ruleOf(setting)] as const),
  ])
  const lines = [
    '# Generated from the declarations of the settings. Regenerate it: npm run docs',
    `ignoredPrefixes: ${JSON.stringify(kafkaKeyPrefixes)}`,
    'rules:',
    ...[...rules].map(([key, rule]) => `  ${key}: ${JSON.stringify(rule)}`).toSorted(),
  ]
  const path = 'cluster/helm/sluice/files/settings.yaml'
  return { path, text: `${lines.join('\n')}\n`, problems: [] }
}

function ruleOf(setting: Setting): Rule {
  if (setting.type === 'text' || setting.type === 'list') {
    const { expected, pattern, regex } = setting.format ?? {}
    const isList = setting.type === 'list'
    return {
      ...(expected !== undefined && { expected: isList ? `a list of ${expected}` : expected }),
      ...(pattern && { pattern: pattern.source }),
      ...(regex && { isRegex: true }),
      isString: true,
      ...(isList && { isList }),
      ...(isList && setting.isRequired && { isRequired: true }),
    }
  }
  const rejected = parseStoredValue(setting, '?')
  const expected = rejected.ok ? '' : rejected.expected
  if (setting.type === 'int' || setting.type === 'number') {
    const { min, max } = setting
    if (setting.type === 'number') return { expected, pattern: '^-?\\d+(\\.\\d+)?$', min, max }
    return {
      expected,
      pattern: '^-?\\d{1,16}$',
      min,
      max,
      ...(setting.also !== undefined && { also: setting.also }),
      ...(parseSettingValue(setting, '9223372036854775807').ok && { allowsUnlimited: true }),
    }
  }
  const words = setting.type === 'boolean' ? ['true', 'false'] : setting.words
  const choices = words.map((word) =>
    word.replaceAll(/[^\w,-]/g, '\\$&').replaceAll(',', '\\s*,\\s*'),
  )
  return { expected, pattern: `(?i)^(${choices.join('|')})$` }
}

function kafkaRuleOf(name: string): Rule {
  const alias = kafkaAliases[name]
  if (alias === undefined) {
    const isAccepted = parseSettings([{ source: 'file', where: '', values: { [name]: '?' } }]).ok
    return isAccepted ? {} : { expected: 'empty, because Sluice lacks this feature', pattern: '^$' }
  }
  const setting: Setting = settings[alias.key]
  return setting.type === 'int' ? ruleOf(inUnit(setting, Number(alias.convert('1')))) : {}
}

/** The limits of a setting in a unit that is `factor` times as large. */
function inUnit(setting: IntSetting, factor: number): IntSetting {
  const { min, max } = setting
  return {
    ...setting,
    min: min > 0 ? Math.ceil(min / factor) : min,
    max: max === Number.MAX_SAFE_INTEGER ? max : Math.floor(max / factor),
  }
}
