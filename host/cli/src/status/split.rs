//! Tells whether two endpoints belong to one cluster. Restores and copies keep the id of their
//! cluster, so the frontends are compared too.

use super::judge::{Frontend, View};

/// Describes the problem if `other` is no view of the cluster that `view` shows.
pub fn between(view: &View, other: &View) -> Option<String> {
    let endpoint = &other.endpoint;
    if other.cluster != view.cluster {
        return Some(format!("{endpoint} is of another cluster, {}", other.cluster));
    }
    if is_one_cluster(view, other) {
        return None;
    }

    let voters: Vec<_> = voters(other).map(Frontend::address).collect();
    Some(format!(
        "{endpoint} and {} are not one cluster, although they have the same cluster id: {endpoint} \
         has voters of its own ({}). A backup was restored, or a data directory was copied, and \
         each side takes its own writes. Keep one side, stop the other, and add its frontends \
         again with an empty meta_dir",
        view.endpoint,
        voters.join(", ")
    ))
}

fn voters(view: &View) -> impl Iterator<Item = &Frontend> {
    view.frontends.iter().filter(|one| one.votes)
}

/// The views may be of different moments. So one voter in common is enough.
fn is_one_cluster(view: &View, other: &View) -> bool {
    let is_common = |theirs: &Frontend| view.frontends.iter().any(|ours| is_same(ours, theirs));
    // A frontend that is catching up may know no voter yet.
    voters(other).next().is_none() || voters(other).any(is_common)
}

fn is_same(ours: &Frontend, theirs: &Frontend) -> bool {
    // Copies in containers can have the same address, each in its own network.
    let are_two_processes = ours.alive
        && theirs.alive
        && ours.started.is_some()
        && theirs.started.is_some()
        && (&ours.started, &ours.host_name) != (&theirs.started, &theirs.host_name);
    ours.node == theirs.node && ours.address() == theirs.address() && !are_two_processes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a view of voters, each with its id, its host and its start.
    fn view(voters: &[(u64, &str, &str)]) -> View {
        let frontend = |&(node, host, started): &(u64, &str, &str)| Frontend {
            node: Some(node),
            host: host.to_owned(),
            started: Some(started.to_owned()),
            votes: true,
            alive: true,
            ..Frontend::default()
        };
        View { frontends: voters.iter().map(frontend).collect(), ..View::default() }
    }

    #[test]
    fn views_are_of_one_cluster_if_they_have_a_voter_in_common() {
        let ours = view(&[(41, "a", "noon"), (44, "b", "noon")]);
        for (theirs, is_split) in [
            (view(&[(41, "a", "noon"), (44, "b", "noon")]), false),
            (view(&[(41, "a", "later"), (44, "b", "noon")]), false),
            (view(&[(1, "c", "noon"), (44, "b", "noon")]), false),
            (view(&[]), false),
            (view(&[(41, "b", "noon")]), true),
            (view(&[(1, "a", "noon"), (5, "b", "noon")]), true),
            (view(&[(41, "a", "later")]), true),
        ] {
            let problem = between(&ours, &theirs);
            assert_eq!(problem.is_some(), is_split, "{problem:?}");
        }
    }
}
