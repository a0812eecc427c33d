// The application: routing, shortcuts, and what is layered above the pages.
import { render, type FunctionComponent } from "preact";
import { useEffect, useLayoutEffect } from "preact/hooks";
import "uplot/dist/uPlot.min.css";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/components.css";
import "./styles/pages.css";
import "./styles/pipeline.css";
import { signInPrompt } from "./api/client";
import { loadSession, session } from "./api/session";
import { copyPageLink, copyPageRequest, openActionMenu } from "./components/action-menu";
import { openHelp } from "./components/help-dialog";
import { EmptyState, PageHeader } from "./components/layout";
import { activeModal } from "./components/modal";
import { Shell } from "./components/shell";
import { SignIn } from "./components/sign-in";
import { Toast } from "./components/toast";
import { installShortcuts } from "./lib/keyboard";
import { navigationEntries, parentOf } from "./lib/navigation";
import { link, useRoute } from "./lib/router";
import { useStore } from "./lib/store";
import { display } from "./lib/text";
import { ActorsPage } from "./pages/actors";
import { AlertsPage } from "./pages/alerts";
import { ClusterPage } from "./pages/cluster";
import { DeadLetterListPage } from "./pages/dead-letter-list";
import { DeadLettersPage } from "./pages/dead-letters";
import { EntityPage } from "./pages/entity";
import { GroupPage } from "./pages/group";
import { GroupsPage } from "./pages/groups";
import { JobPage } from "./pages/job";
import { KeysPage } from "./pages/keys";
import { MessagePage } from "./pages/message";
import { MessagesPage } from "./pages/messages";
import { OutboxesPage } from "./pages/outboxes";
import { OverviewPage } from "./pages/overview";
import { PartitionPage } from "./pages/partition";
import { PipelinePage } from "./pages/pipeline";
import { QueuePage } from "./pages/queue";
import { QueuesPage } from "./pages/queues";
import { RunPage } from "./pages/run";
import { TimersPage } from "./pages/timers";
import { WorkersPage } from "./pages/workers";
import { WorkflowPage } from "./pages/workflow";
import { WorkflowsPage } from "./pages/workflows";

// These names appear in shared links, so they must not change.
const pages = new Map<string, FunctionComponent>([
  ["", OverviewPage],
  ["pipeline", PipelinePage],
  ["alerts", AlertsPage],
  ["queues", QueuesPage],
  ["queue", QueuePage],
  ["partition", PartitionPage],
  ["job", JobPage],
  ["groups", GroupsPage],
  ["group", GroupPage],
  ["workers", WorkersPage],
  ["messages", MessagesPage],
  ["message", MessagePage],
  ["dead", DeadLettersPage],
  ["letters", DeadLetterListPage],
  ["outboxes", OutboxesPage],
  ["workflows", WorkflowsPage],
  ["workflow", WorkflowPage],
  ["run", RunPage],
  ["entity", EntityPage],
  ["timers", TimersPage],
  ["keys", KeysPage],
  ["cluster", ClusterPage],
  ["actors", ActorsPage],
]);

const NotFoundPage = () => (
  <>
    <PageHeader title="Page not found" />
    <EmptyState title={`There is no page “${display(useRoute().page, 40)}”`}>
      <a class="button" href={link("")}>
        Go to the overview
      </a>
    </EmptyState>
  </>
);

function App() {
  const route = useRoute();
  const modal = useStore(activeModal);
  const prompt = useStore(signInPrompt);
  useStore(session); // The role decides which buttons are rendered.

  useLayoutEffect(() => {
    loadSession().catch(() => null); // The health banner reports an unreachable broker.
    return installShortcuts({
      search: () => document.getElementById("search")!.focus(),
      actions: openActionMenu,
      copyRequest: copyPageRequest,
      copyLink: copyPageLink,
      help: openHelp,
    });
  }, []);

  const subject = route.get("name") || route.get("queue");
  const section = navigationEntries.find(entry => entry.page === parentOf(route).entry)?.title;
  useEffect(() => {
    document.title = [subject && display(subject, 60), section, "Queen"].filter(Boolean).join(" – ");
  }, [subject, section]);
  useLayoutEffect(() => {
    document.querySelector("main")!.scrollTop = 0;
    // Otherwise the link that was followed would keep the focus, and the list keys would not work.
    if (document.activeElement?.closest(".sidebar")) document.querySelector("main")!.focus();
  }, [route.page]);

  const Page = pages.get(route.page) ?? NotFoundPage;
  return (
    <>
      <Shell>
        <Page key={route.page} />
      </Shell>
      <Toast />
      {modal && <modal.render key={modal.id} />}
      {prompt && <SignIn {...prompt} />}
    </>
  );
}

const root = document.getElementById("app")!;
root.replaceChildren();
render(<App />, root);
