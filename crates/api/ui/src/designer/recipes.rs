//! The cards of the recipes, and the recipe that an address of the designer names.
//!
//! The node keeps nothing: the answers are parameters of that address, so it gives the same workflow after a reload.

pub(super) mod questions;

use fleet_core::Error;
use fleet_editor::catalog::{self, Look};
use fleet_editor::recipes::{self, Completed, Recipe};
use fleet_operations::workflows;
use maud::{Html, html};

use super::adding::icon;
use crate::page::Page;
use crate::visit::Visit;
use crate::{heavy, parts};

const PATH: &str = "/designer/recipes";
/// The parameter of the designer with the name of a recipe.
const RECIPE: &str = "recipe";

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    visit.check(&workflows::GET)?;
    let all = recipes::all()?;

    let details = html! { span.quiet { "Answer a few questions, and get a workflow that you can change." } };
    let empty = html! { a.button href=(visit.to("/designer")) { "Empty workflow" } };
    let content = html! {
        (parts::heading("Recipes", details, empty))
        div.recipes {
            @for recipe in &all {
                article.card {
                    div.recipe-icons { @for step in steps(recipe) { (icon(step)) } }
                    h2 { a href=(visit.to(PATH).below(&recipe.name)) { (recipe.title) } }
                    p { (recipe.summary) }
                    span.quiet.small { (recipe.start.text) }
                }
            }
        }
    };
    Ok(Page::new("Recipes", content))
}

/// The link to the recipes, for a visitor who may deploy one.
pub(crate) fn button(visit: &Visit) -> Html {
    html! { @if visit.may(&workflows::DEPLOY) { a.button href=(visit.to(PATH)) { "Begin with a recipe" } } }
}

/// The recipe in the address of the designer, if it has one.
pub(super) async fn opened(visit: &Visit) -> Result<Option<Completed>, Error> {
    match visit.query(RECIPE) {
        "" => Ok(None),
        name => complete(visit, recipes::find(name)?).await.map(Some),
    }
}

/// Completes `recipe` with the answers in the address. Their names are those of a form's fields, such as `/channel`.
async fn complete(visit: &Visit, recipe: Recipe) -> Result<Completed, Error> {
    let answer = |(name, text): &(String, String)| Some((name.strip_prefix('/')?.to_owned(), text.clone()));
    let answers: recipes::Answers = visit.here().pairs().iter().filter_map(answer).collect();
    heavy::run(move || recipe.complete(&answers)).await?
}

/// The start, and then the main tasks.
fn steps(recipe: &Recipe) -> Vec<Look> {
    let icon = catalog::icon(&recipe.start.icon);
    let start = Look { title: "", group: "", icon, hue: "gray", manual: "", main: &[] };
    std::iter::once(start).chain(recipe.tasks.iter().map(|word| catalog::look_of_word(word))).collect()
}
