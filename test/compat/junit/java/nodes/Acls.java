package shim;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.CreateAclsResponseData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsResponseData;
import org.apache.kafka.common.message.DescribeAclsResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;

/** The methods of a broker's Authorizer. */
final class Acls {
    private static final short VERSION = 3;

    private Acls() {
    }

    @SuppressWarnings("unchecked") // The types are those of the interface.
    static Object call(Node broker, String method, Object[] arguments) {
        return switch (method) {
            case "acls" -> describe(broker, (AclBindingFilter) arguments[0]);
            case "createAcls" -> create(broker, (List<AclBinding>) arguments[1]);
            case "deleteAcls" -> delete(broker, (List<AclBindingFilter>) arguments[1]);
            default -> null;
        };
    }

    private static List<AclBinding> describe(Node broker, AclBindingFilter filter) {
        DescribeAclsResponseData response = broker.ask(new DescribeAclsRequest.Builder(filter).build(VERSION).data(), VERSION);
        return DescribeAclsResponse.aclBindings(response.resources());
    }

    private static List<CompletableFuture<AclCreateResult>> create(Node broker, List<AclBinding> acls) {
        CreateAclsRequestData request = new CreateAclsRequestData().setCreations(acls.stream().map(CreateAclsRequest::aclCreation).toList());
        CreateAclsResponseData response = broker.ask(request, VERSION);
        return response.results().stream()
            .map(r -> r.errorCode() == 0 ? AclCreateResult.SUCCESS : new AclCreateResult(Errors.forCode(r.errorCode()).exception(r.errorMessage())))
            .map(CompletableFuture::completedFuture).toList();
    }

    private static List<CompletableFuture<AclDeleteResult>> delete(Node broker, List<AclBindingFilter> filters) {
        DeleteAclsRequestData request = new DeleteAclsRequestData().setFilters(filters.stream().map(DeleteAclsRequest::deleteAclsFilter).toList());
        DeleteAclsResponseData response = broker.ask(request, VERSION);
        return response.filterResults().stream()
            .map(r -> r.matchingAcls().stream().map(DeleteAclsResponse::aclBinding).map(AclDeleteResult.AclBindingDeleteResult::new).toList())
            .map(deleted -> CompletableFuture.completedFuture(new AclDeleteResult(deleted))).toList();
    }
}
