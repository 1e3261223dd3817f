import { post } from "./api/client";
import { sentence } from "./lib/format";
import { hrefWith } from "./lib/router";
import { Notice, useTitle } from "./ui/basics";
import { Form, Input, type Values } from "./ui/Dialog";

async function signIn(values: Values) {
  await post("session", { user: values("user"), password: values("password") });
  history.replaceState(null, "", hrefWith({ signin: null }));
  location.reload(); // so that nothing of the last user stays in memory
}

export function SignIn({ reason, optional }: { reason: string; optional: boolean }) {
  useTitle("Sign in");
  return (
    <main class="sign-in">
      <div class="card">
        <img src="/console/assets/icon.svg" alt="" width={40} height={40} />
        <h1>Sign in to Chronik</h1>
        {reason && <Notice tone="warn">{sentence(reason)}.</Notice>}
        {!isSecureContext && (
          <Notice tone="warn">This connection is not encrypted. Others on the network can read your password.</Notice>
        )}
        <Form submit="Sign in" onSubmit={signIn}>
          <Input label="User" name="user" autocomplete="username" hint="In a tenant: tenant/user" required autofocus />
          <Input label="Password" name="password" type="password" autocomplete="current-password" required />
        </Form>
        {optional && (
          <p class="muted">
            Create a user with <code>chronik user create</code>, or{" "}
            <a href={hrefWith({ signin: null })}>go on without signing in</a>.
          </p>
        )}
      </div>
    </main>
  );
}
