/**
 * Reports the parts of a command line that would have no effect: a repeated option or key, and an option that another
 * one makes meaningless. These are warnings, because scripts append options to override earlier ones.
 */
import { type Command, type Option } from 'commander'
import { repeated } from '../../base/repeated.ts'
import { topicConfigOf } from '../../config/kafka-names.ts'
import { CommandError } from '../operations/failure.ts'
import { fullNameOf } from './program.ts'
import { warn } from './warning.ts'

/** Options that have no effect with, or without, another option. `ARGUMENT` stands for the first argument. */
interface Dependency {
  readonly options: readonly string[]
  readonly with?: string
  readonly without?: string
}

const bootstrapOptions = [
  '--cluster-id',
  '--initial-controllers',
  '--no-initial-controllers',
  '--standalone',
  '--add-scram',
]
const doctorOptions = ['--no-loss', '--group']

/** By command, with the empty name for all commands. A combination that could do harm is rejected by the command itself. */
export const dependencies: Readonly<Record<string, readonly Dependency[]>> = {
  '': [
    { options: ['--version'] },
    { options: ['--user', '--password-file'], with: '--token-file' },
    { options: ['--password-file'], without: '--user' },
  ],
  dev: [{ options: ['--dir', '--fresh'], with: '--memory' }],
  start: [{ options: bootstrapOptions, without: '--format-if-new' }],
  console: [{ options: ['--dir'], with: 'ARGUMENT' }],
  consume: [{ options: ['--follow'], with: '--until' }],
  'schedule set': [{ options: ['--logical-types'], with: '--no-schemas' }],
  'schema show': [{ options: ['--at'], with: '--id' }],
  'doctor connect': [{ options: doctorOptions }],
  'doctor migrate': [{ options: doctorOptions }],
}

/** Call this after all commands are added, and before the arguments are parsed. */
export function reportIgnoredInput(program: Command): void {
  const given: Option[] = []
  const listen = (command: Command): void => {
    for (const option of command.options)
      command.on(`option:${option.name()}`, () => given.push(option))
    for (const child of command.commands) listen(child)
  }
  listen(program)
  program.hook('preAction', (_, command) => {
    if (stdinReaderCount(command) > 1)
      throw new CommandError(
        'USAGE',
        'Standard input can be read only once. Pass all other input in files.',
      )
    const messages = [
      ...repeatedOptions(given),
      ...repeatedKeys(command),
      ...meaninglessOptions(command, given),
    ]
    // @warning input: A repeated option or key takes its last value, or another option makes an option meaningless.
    for (const message of messages) warn(command, { code: 'INPUT_IGNORED', message })
  })
}

/** Values are never shown, because they can be secrets. */
function repeatedOptions(given: readonly Option[]): readonly string[] {
  const single = given.filter(({ parseArg, argChoices }) => !parseArg || argChoices !== undefined)
  return repeated(single.map((option) => option.attributeName())).flatMap((name) => {
    const option = single.find((one) => one.attributeName() === name && one.required)
    return option === undefined
      ? []
      : `Warning: --${option.name()} is given more than once. Only the last one is used.`
  })
}

/** Covers options such as `--set key=value`, and such arguments. A record may have several headers with one name. */
function repeatedKeys(command: Command): readonly string[] {
  const ofOptions = command.options
    .filter(({ flags, long }) => /<(key|name)=/.test(flags) && long !== '--header')
    .map((option): unknown => command.getOptionValue(option.attributeName()))
  const last = command.registeredArguments.at(-1)?.name() ?? ''
  const lists = ['words', 'features'].includes(last) ? [...ofOptions, command.args] : ofOptions
  return lists.flatMap((list) => {
    const keys = stringsOf(list).flatMap((pair) => /^\s*([\w./-]{1,200})\s*=/.exec(pair)?.[1] ?? [])
    return repeated(keys.map((key) => topicConfigOf(key, undefined)[0])).map(
      (key) => `Warning: ${key} is given more than once. Only the last value is used.`,
    )
  })
}

function meaninglessOptions(command: Command, given: readonly Option[]): readonly string[] {
  const name = fullNameOf(command)
  const isGiven = (flag: string): boolean => given.some(({ long }) => long === flag)
  // `--user` and `--token-file` can also come from the environment.
  const isSet = (flag: string): boolean => {
    if (flag === 'ARGUMENT') return command.args.length > 0
    const { user, tokenFile } = command.optsWithGlobals()
    if (flag === '--token-file') return tokenFile !== undefined
    return flag === '--user' ? user !== undefined && user !== '' : isGiven(flag)
  }
  return ['', name.replace('sluice ', '')]
    .flatMap((one) => dependencies[one] ?? [])
    .flatMap(({ options, with: other, without }) => {
      if (other === undefined ? without !== undefined && isSet(without) : !isSet(other)) return []
      const condition = without === undefined ? `with ${other ?? name}` : `without ${without}`
      const why = condition.replace('ARGUMENT', 'an argument')
      return options.filter(isGiven).map((flag) => `Warning: ${flag} has no effect ${why}.`)
    })
}

/** The first reader would take all of stdin, and leave nothing for the second. */
function stdinReaderCount(command: Command): number {
  const values: Record<string, unknown> = command.optsWithGlobals()
  const ofOptions = [command, rootOf(command)]
    .flatMap(({ options }) => options)
    .filter(({ flags }) => /<(file|path)>/.test(flags))
    .flatMap((option) => stringsOf(values[option.attributeName()]))
  const ofArguments = command.registeredArguments.flatMap((argument, index) => {
    const paths = /^files?$/.test(argument.name()) ? stringsOf(command.processedArgs[index]) : []
    // Without files, `produce` reads stdin.
    return paths.length === 0 && argument.name() === 'files' ? ['-'] : paths
  })
  return ofOptions.filter((path) => path === '-').length + Number(ofArguments.includes('-'))
}

function rootOf(command: Command): Command {
  return command.parent === null ? command : rootOf(command.parent)
}

function stringsOf(value: unknown): readonly string[] {
  return [value].flat().filter((item) => typeof item === 'string')
}
