//! One command deploys a project, and the exception of a step reaches its workflow through the journal.

use serde_json::json;

use super::fleet::CodeFleet;
use super::language::Language;
use super::programs::write;

const ERRORS: &str = "
class Declined(Exception):
    pass

class Expired(Declined):
    def __init__(self, code):
        super().__init__('the card has expired')
        self.code = code
";

const PAYMENT: &str = "
from fleet_workflows import StepError, workflow
from .errors import Declined, Expired

def charge():
    raise Expired(54)

@workflow('test/payment')
def payment(job):
    try:
        job.options(retries=1, retry_delay='1ms').step('charge', charge)
    except StepError as error:
        return [error.is_a(Declined), error.message, error.data]
";

const ORDER: &str = "
from fleet_workflows import workflow
from shop.payment import payment

@workflow('test/order')
def order(job):
    return job.child('pay', payment.with_input())
";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python 3.11"]
async fn project_is_deployed_as_a_whole_and_exceptions_keep_their_data() {
    let fleet = CodeFleet::start("project", Language::Python, 1).await;
    let project = fleet.sources().join("shop");
    write(&project.join("pyproject.toml"), "[project]\nname = 'shop'\n");
    for (name, source) in [("__init__.py", ""), ("errors.py", ERRORS), ("payment.py", PAYMENT), ("order.py", ORDER)] {
        write(&project.join("src/shop").join(name), source);
    }

    fleet.fleetctl(&["workflow", "deploy", "shop"]).await;
    let job = fleet.submit("test/order", &json!({}), &[]).await;
    assert_eq!(fleet.output(&job).await, json!([true, "the card has expired", {"code": 54}]));
}
