/** The login page. If logging in cannot help, it shows why access is denied and what to do. */
import { useSignal } from '@preact/signals'
import type { ComponentChildren, VNode } from 'preact'
import { type ApiError, apiErrorOf, logIn } from '../api.ts'
import { Choice, Note, Message } from '../components/basics.tsx'
import { Input } from '../components/change.tsx'

export function Login({
  error,
  children,
}: {
  readonly error: ApiError
  readonly children: ComponentChildren
}): VNode {
  const method = useSignal<'password' | 'token'>('password')
  const [name, secret] = [useSignal(''), useSignal('')]
  const failure = useSignal<ApiError | undefined>(undefined)
  // Before the first attempt, the form itself says that a login is required.
  const shown = failure.value ?? (error.code === 'LOGIN_REQUIRED' ? undefined : error)
  const submit = (event: Event): void => {
    event.preventDefault()
    const basic = btoa(
      String.fromCharCode(...new TextEncoder().encode(`${name.value}:${secret.value}`)),
    )
    failure.value = undefined
    logIn(method.value === 'token' ? `Bearer ${secret.value.trim()}` : `Basic ${basic}`).catch(
      (cause: unknown) => (failure.value = apiErrorOf(cause)),
    )
  }
  return (
    <main class="login">
      <h1>{children}</h1>
      {error.status === 401 && (
        <form onSubmit={submit}>
          <Choice
            label="Login method"
            options={{ password: 'Password', token: 'Access token' }}
            value={method.value}
            choose={(value) => (method.value = value)}
          />
          {method.value === 'password' && (
            <Input
              field={{ label: 'User' }}
              value={name.value}
              set={(text) => (name.value = text)}
            />
          )}
          <Input
            field={{ label: method.value === 'password' ? 'Password' : 'Token', is: 'password' }}
            value={secret.value}
            set={(text) => (secret.value = text)}
          />
          <button type="submit" class="main">
            Log in
          </button>
        </form>
      )}
      {shown !== undefined && (
        <Note tone={shown.status === 403 ? 'warn' : 'bad'}>
          <Message text={shown.message} />
        </Note>
      )}
    </main>
  )
}
