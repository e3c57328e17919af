import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { Orders } from "./Orders.tsx";
import { Seats } from "./Seats.tsx";
import { signIn, signOut, signUp, user } from "./shop.ts";

function Welcome() {
  return (
    <section aria-label="Welcome">
      <h2>Take your seat</h2>
      <p>The plan is live. With an account, you can choose a seat and pay for it.</p>
      <div className="actions">
        <button type="button" className="primary" onClick={signUp}>
          Sign up
        </button>
        <button type="button" onClick={signIn}>
          Sign in
        </button>
      </div>
    </section>
  );
}

createRoot(document.getElementById("root") as HTMLElement).render(
  <StrictMode>
    <header>
      <div>
        <p>Chamber Hall · Saturday, 8 pm</p>
        <h1>An evening of Bach</h1>
      </div>
      {user && (
        <div className="actions">
          <p>{user.profile.email}</p>
          <button type="button" onClick={signOut}>
            Sign out
          </button>
        </div>
      )}
    </header>
    <main>
      <Seats />
      {user ? <Orders /> : <Welcome />}
    </main>
  </StrictMode>,
);
