/**
 * The types and constructors for declaring settings, comparable to Kafka's `ConfigDef`. Each setting is declared once,
 * with its type, default, limits and description. Parsing, validation and the generated documentation all use these
 * declarations.
 */
import { type ParsedPattern } from '../base/topic-pattern.ts'

/**
 * Where a setting can be set. `static`: only at node startup. `dynamic`: also at run time, for one broker or the
 * cluster. `topic`: also per topic.
 */
export type SettingScope = 'static' | 'dynamic' | 'topic'

interface SettingBase {
  readonly scope: SettingScope
  /** The description shown to users, including the unit. */
  readonly doc: string
}

/** An integer in the range from `min` to `max`. */
export interface IntSetting extends SettingBase {
  readonly type: 'int'
  readonly default: number
  readonly min: number
  readonly max: number
  /** A special value outside the range that is also allowed, such as -1 for no limit. */
  readonly also?: number
}

/** A decimal number, such as a ratio or a rate. */
export interface NumberSetting extends SettingBase {
  readonly type: 'number'
  readonly default: number
  readonly min: number
  readonly max: number
}

export interface BooleanSetting extends SettingBase {
  readonly type: 'boolean'
  readonly default: boolean
}

/** What a string must look like. It must pass every check that is present. */
export interface Format {
  /** Completes "must be …", or "must be a list of …". */
  readonly expected: string
  /** Has no flags, and uses only syntax that RE2 shares, because the Helm chart applies it too. */
  readonly pattern?: RegExp
  /** Compiles a value that is itself a regular expression. */
  readonly regex?: (text: string) => ParsedPattern
  readonly isValid?: (text: string) => boolean
}

/** A string. The empty string means not set. */
export interface TextSetting extends SettingBase {
  readonly type: 'text'
  readonly default: string
  /** Marks a password or key, whose value is never shown. */
  readonly isSecret?: true
  readonly format?: Format
}

/** A comma-separated list of strings. */
export interface ListSetting extends SettingBase {
  readonly type: 'list'
  readonly default: readonly string[]
  /** The format of each item. */
  readonly format?: Format
  /** The list must not be empty. */
  readonly isRequired?: true
}

/** One of a fixed set of strings. */
export interface ChoiceSetting<W extends string = string> extends SettingBase {
  readonly type: 'choice'
  readonly default: W
  readonly words: readonly W[]
}

export type Setting =
  | IntSetting
  | NumberSetting
  | BooleanSetting
  | TextSetting
  | ListSetting
  | ChoiceSetting

/** The TypeScript type of a setting's value. */
export type ValueOf<S extends Setting> =
  S extends ChoiceSetting<infer W>
    ? W
    : S extends IntSetting | NumberSetting
      ? number
      : S extends BooleanSetting
        ? boolean
        : S extends ListSetting
          ? readonly string[]
          : string

/** The typed values of a table of settings. */
export type ValuesOf<T extends Readonly<Record<string, Setting>>> = {
  readonly [K in keyof T]: ValueOf<T[K]>
}

/** Declares an integer setting. By default it must not be negative. */
export function int(
  scope: SettingScope,
  value: number,
  doc: string,
  limits: { readonly min?: number; readonly max?: number; readonly also?: number } = {},
): IntSetting {
  return {
    type: 'int',
    scope,
    default: value,
    doc,
    min: limits.min ?? 0,
    max: limits.max ?? Number.MAX_SAFE_INTEGER,
    ...(limits.also !== undefined && { also: limits.also }),
  }
}

export function number(
  scope: SettingScope,
  value: number,
  doc: string,
  limits: { readonly min: number; readonly max: number },
): NumberSetting {
  return { type: 'number', scope, default: value, doc, ...limits }
}

export function boolean(scope: SettingScope, value: boolean, doc: string): BooleanSetting {
  return { type: 'boolean', scope, default: value, doc }
}

export function text(
  scope: SettingScope,
  value: string,
  doc: string,
  format?: Format,
): TextSetting {
  return { type: 'text', scope, default: value, doc, ...(format && { format }) }
}

/** Declares a password or key, whose value is never shown. */
export function secret(scope: SettingScope, doc: string, format?: Format): TextSetting {
  return { ...text(scope, '', doc, format), isSecret: true }
}

export function list(
  scope: SettingScope,
  value: readonly string[],
  doc: string,
  rules: Pick<ListSetting, 'format' | 'isRequired'> = {},
): ListSetting {
  return { type: 'list', scope, default: value, doc, ...rules }
}

export function choice<const W extends string>(
  scope: SettingScope,
  value: W,
  words: readonly W[],
  doc: string,
): ChoiceSetting<W> {
  return { type: 'choice', scope, default: value, words, doc }
}

/** The description of every setting that has no effect. */
export const ignoredDoc = 'Accepted for compatibility with Kafka tools, but has no effect.'
