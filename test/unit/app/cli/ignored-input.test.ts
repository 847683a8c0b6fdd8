/** Gives every option of every command twice, and checks that no value is dropped silently. No action runs. */
import { type Command, type Option } from 'commander'
import { expect, test } from 'vitest'
import { dependencies, reportIgnoredInput } from '../../../../src/app/cli/ignored-input.ts'
import { commands } from '../../../../src/app/cli/command-table.ts'
import { createProgram, fullNameOf, loadProgram } from '../../../../src/app/cli/program.ts'
import { warningOf } from '../../../../src/app/cli/warning.ts'

function withDescendants(command: Command): readonly Command[] {
  return [command, ...command.commands.flatMap(withDescendants)]
}

const tree = await loadProgram()
const runnable = withDescendants(tree).filter(
  (command) => command.commands.length === 0 || (command !== tree && command.options.length > 0),
)

/** Returns the options that the action would get, and the warning. */
async function parse(words: readonly string[]): Promise<{ options: object; warning: string }> {
  const program = createProgram()
    .exitOverride()
    .configureOutput({ writeErr: () => undefined })
  ;(await commands[words[0] ?? '']?.load())?.addCommand(program)
  let options = {}
  for (const command of withDescendants(program).slice(1))
    command.action(() => {
      options = command.optsWithGlobals()
    })
  reportIgnoredInput(program)
  await program.parseAsync([...words, '--json'], { from: 'user' })
  return { options, warning: warningOf(program)?.message ?? '' }
}

/** The shortest valid command line, without `except`. */
function wordsOf(command: Command, except?: Option): readonly string[] {
  return [
    ...fullNameOf(command).split(' ').slice(1),
    ...command.registeredArguments.filter(({ required }) => required).map(() => 'x'),
    ...command.options
      .filter((option) => option.mandatory && option !== except)
      .flatMap((option) => [`--${option.name()}`, 'x']),
  ]
}

/** Files that hold one credential, or are written or inspected, so that a second one cannot be merged with the first. */
const singleFiles =
  /^(tls-(ca|cert|key)|(new-|database-|admin-)?password-file|token-file|key-file|acked-log|kafka-segment)$/

test('an option that is given twice accumulates, or takes its last value with a warning that shows no value', async () => {
  const rows = runnable.flatMap((command) =>
    [...command.options, ...tree.options]
      .filter(({ required }) => required)
      .map((option) => ({ command, option })),
  )
  expect(rows.length).toBeGreaterThan(1000)
  for (const { command, option } of rows) {
    const flag = `--${option.name()}`
    const [first = '', second = ''] = option.argChoices ?? ['a=secret1', 'b=secret2']
    const words = [...wordsOf(command, option), option.short ?? flag, first, `${flag}=${second}`]
    const { options, warning } = await parse(words)
    const isRepeatable = option.description.includes('repeatable')
    const namesInput = option.flags.endsWith('<file>') && !singleFiles.test(option.name())
    expect(
      {
        value: Reflect.get(options, option.attributeName()) as unknown,
        isReported: warning.includes(`${flag} is given more than once`),
        showsValue: warning.includes('secret'),
      },
      words.join(' '),
    ).toEqual(
      isRepeatable || namesInput
        ? { value: [first, second], isReported: false, showsValue: false }
        : { value: second, isReported: true, showsValue: false },
    )
  }
})

test('a valid command line gets no warning, and a surplus argument is rejected', async () => {
  for (const command of runnable) {
    const words = wordsOf(command)
    expect((await parse(words)).warning, words.join(' ')).toBe('')
    // `user set` rejects it in its action, so that a password is not echoed.
    if (command.registeredArguments.some(({ variadic }) => variadic)) continue
    if (fullNameOf(command) === 'sluice user set') continue
    await expect(parse([...words, 'a', 'b', 'c']), words.join(' ')).rejects.toThrow('too many')
  }
})

test('a key that is given twice is reported without its values', async () => {
  const ofOptions = runnable.flatMap((command) =>
    command.options
      .filter(({ flags }) => /<\w+=/.test(flags) && !flags.includes('--header'))
      .map(({ long = '' }) => [...wordsOf(command), long, 'k=secret1', long, 'k =secret2']),
  )
  expect(ofOptions.length).toBeGreaterThan(10)
  const ofArguments = [
    'config set cluster',
    'quota set user ann',
    'features upgrade',
    'features downgrade',
  ].map((line) => [...line.split(' '), 'k=secret1', 'k=secret2'])
  for (const words of [...ofOptions, ...ofArguments])
    expect((await parse(words)).warning, words.join(' ')).toBe(
      'Warning: k is given more than once. Only the last value is used.',
    )
  const aliased = 'topic create t --config flush=ack --config flush.messages=9'
  expect((await parse(aliased.split(' '))).warning).toContain('flush is given more than once')
  expect((await parse('produce t --header k=1 --header k=2'.split(' '))).warning).toBe('')
})

test.each([
  ['start --standalone', '--standalone has no effect without --format-if-new'],
  ['start --standalone --format-if-new', ''],
  ['dev --memory --dir d', '--dir has no effect with --memory'],
  ['dev --memory', ''],
  ['console host:1 --dir d', '--dir has no effect with an argument'],
  ['schema show --id 1 --at 2', '--at has no effect with --id'],
  ['schema show orders --version', '--version has no effect with sluice schema show'],
  ['doctor --no-loss t connect', '--no-loss has no effect with sluice doctor connect'],
  ['topic list --user ann --token-file t', '--user has no effect with --token-file'],
  ['topic list --password-file p', '--password-file has no effect without --user'],
  ['topic list --password-file p --user ann', ''],
  ['format --initial-controllers a --no-initial-controllers', 'is given more than once'],
  ['topic list --internal --internal', ''],
])('sluice %s', async (line, expected) => {
  const { warning } = await parse(line.split(' '))
  expect(warning).toContain(expected)
  expect(warning === '').toBe(expected === '')
})

test('every dependency names options that its command has', () => {
  for (const [name, rules] of Object.entries(dependencies)) {
    const command = withDescendants(tree).find((one) => fullNameOf(one) === `sluice ${name}`.trim())
    const options = [...(command?.options ?? []), ...(command?.parent?.options ?? [])]
    const named = rules.flatMap((rule) => [...rule.options, rule.with ?? rule.without ?? []].flat())
    expect(['ARGUMENT', ...options.map(({ long }) => long)], name).toEqual(
      expect.arrayContaining(named),
    )
  }
})

test.each([
  'produce t --user ann --password-file -',
  'schema add s - --token-file -',
  'apply -f - -f -',
  'mirror start --topics t --from-config - --tls-ca -',
])('two readers of stdin are rejected: sluice %s', async (line) => {
  await expect(parse(line.split(' '))).rejects.toThrow('Standard input can be read only once')
})
